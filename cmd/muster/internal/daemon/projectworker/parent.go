// Package projectworker runs each request of ProjectService in a confined child of the server. See DESIGN.md.
package projectworker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/worker"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/services/apiserver"
)

const (
	// command is the child's only argument.
	command   = "project-worker"
	dirPrefix = "muster-project-"

	maxMemory = 256 << 20
	maxOutput = 16 << 20
	// A deployment waits for pulls and health checks, and evaluates its services meanwhile.
	maxCPU, maxTime               = 5 * time.Minute, time.Hour
	maxPreviewCPU, maxPreviewTime = 20 * time.Second, 2 * time.Minute
)

// order is the child's standard input.
type order struct {
	apiserver.ProjectJob
	// Dir is an empty directory that only the server's user can enter.
	Dir        string
	NoLandlock bool
}

// message is a line of the child's standard output. The first message reports the confinement, and the last is Done.
type message struct {
	Output *projectv1.TaskOutput
	Done   bool
	Code   codes.Code
	Error  string
}

// errFiltered means that a seccomp filter has killed the child before it was confined. An older unit file has no
// exception for Landlock, and an upgrade replaces only the binary.
var errFiltered = errors.New("a system call filter has killed the worker process: check the server's SystemCallFilter")

// Run is an apiserver.ProjectWorker for a program that calls ServeIfInvoked.
func Run(ctx context.Context, job apiserver.ProjectJob, send func(*projectv1.TaskOutput)) error {
	err := run(ctx, order{ProjectJob: job}, send)
	if errors.Is(err, errFiltered) {
		return run(ctx, order{ProjectJob: job, NoLandlock: true}, send)
	}
	return err
}

func run(ctx context.Context, o order, send func(*projectv1.TaskOutput)) (err error) {
	o.Dir, err = newDirectory()
	if err != nil {
		return fmt.Errorf("create a directory for the worker process: %w", err)
	}
	defer os.RemoveAll(o.Dir)
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, kill := context.WithCancelCause(ctx)
	defer kill(nil)
	child, in, out, err := start(ctx)
	if err != nil {
		return fmt.Errorf("start a worker process: %w", err)
	}
	watching.Go(func() { kill(worker.Watch(ctx, child.Process.Pid, limitsOf(o))) })
	_ = json.NewEncoder(in).Encode(o) // The exit status explains a failure.
	limited := &io.LimitedReader{R: out, N: maxOutput}
	last := relay(limited, send)
	if limited.N == 0 {
		kill(&worker.LimitError{Limit: fmt.Sprintf("%d MiB of output", maxOutput>>20)})
	}
	_ = in.Close()
	_ = child.Wait()
	return outcome(last, context.Cause(ctx), child.ProcessState)
}

// start discards the child's standard error, because a crash may quote secrets.
func start(ctx context.Context) (*exec.Cmd, io.WriteCloser, io.Reader, error) {
	child := exec.CommandContext(ctx, "/proc/self/exe") // An upgrade may have replaced the file.
	child.Args = []string{"muster", command}
	child.Env = []string{"GOMAXPROCS=1"}
	child.Dir = "/"
	in, err := child.StdinPipe()
	if err != nil {
		return nil, nil, nil, err
	}
	out, err := child.StdoutPipe()
	if err != nil {
		return nil, nil, nil, err
	}
	return child, in, out, child.Start()
}

func limitsOf(o order) worker.Limits {
	if o.ReadOnly {
		return worker.Limits{Memory: maxMemory, CPU: maxPreviewCPU, Wall: maxPreviewTime}
	}
	return worker.Limits{Memory: maxMemory, CPU: maxCPU, Wall: maxTime}
}

// relay returns the child's last message, if any.
func relay(from io.Reader, send func(*projectv1.TaskOutput)) (last *message) {
	decoder := json.NewDecoder(from)
	for {
		var m message
		if err := decoder.Decode(&m); err != nil {
			return last
		}
		last = &m
		if m.Output != nil {
			send(m.Output)
		}
	}
}

func outcome(last *message, cause error, state *os.ProcessState) error {
	limit, isLimit := errors.AsType[*worker.LimitError](cause)
	switch {
	case last != nil && last.Done:
		return status.Error(last.Code, last.Error)
	case isLimit:
		return status.Errorf(codes.FailedPrecondition, "the request %v, and was stopped: use the muster CLI for this project", limit)
	case cause != nil:
		return cause
	case last == nil && state.Sys().(syscall.WaitStatus).Signal() == syscall.SIGSYS:
		return errFiltered
	}
	return fmt.Errorf("%w (%s): repeat the request, or use the muster CLI", worker.ErrCrashed, state)
}

// newDirectory prefers memory, because the files have passwords. It removes the directories of a killed server.
func newDirectory() (string, error) {
	dir, err := os.MkdirTemp("/dev/shm", dirPrefix)
	if err != nil {
		dir, err = os.MkdirTemp("", dirPrefix)
	}
	if err != nil {
		return "", err
	}
	others, _ := filepath.Glob(filepath.Join(filepath.Dir(dir), dirPrefix+"[0-9]*"))
	for _, other := range others {
		info, err := os.Lstat(other)
		if err == nil && time.Since(info.ModTime()) > 2*maxTime {
			_ = os.RemoveAll(other) // It may be another user's.
		}
	}
	return dir, nil
}
