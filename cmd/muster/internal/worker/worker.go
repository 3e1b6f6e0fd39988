// Package worker runs calls in a child process, with limits on their memory and time. Neither a goroutine nor a
// cgroup can do that: a goroutine cannot be stopped, and on cgroup v2 an OOM kill takes the whole container.
package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

// ErrCrashed means that the child has exited during a call. Its output is discarded, because it may quote secrets.
var ErrCrashed = errors.New("the worker process crashed")

// sampleInterval is short enough for a child to exceed its memory limit by only a few tens of MiB.
const sampleInterval = 10 * time.Millisecond

// Serve is the child's main function. It handles requests until standard input ends.
func Serve[Request, Response any](handle func(Request) Response) error {
	requests := json.NewDecoder(os.Stdin)
	responses := json.NewEncoder(os.Stdout)
	os.Stdout = os.Stderr // Libraries print warnings.
	for {
		var request Request
		err := requests.Decode(&request)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read a request: %w", err)
		}
		if err := responses.Encode(handle(request)); err != nil {
			return fmt.Errorf("write a response: %w", err)
		}
	}
}

// Process starts a child on demand, and again after a failed call. It is not safe for concurrent use.
type Process struct {
	// Command is a command line that calls Serve.
	Command []string

	child     *exec.Cmd
	requests  *json.Encoder
	responses *json.Decoder
}

func (p *Process) start() error {
	child := exec.Command(p.Command[0], p.Command[1:]...)
	in, err := child.StdinPipe()
	if err != nil {
		return err
	}
	out, err := child.StdoutPipe()
	if err != nil {
		return err
	}
	if err := child.Start(); err != nil {
		return err
	}
	p.child = child
	p.requests = json.NewEncoder(in)
	p.responses = json.NewDecoder(out)
	return nil
}

// Stop kills the child, if there is one.
func (p *Process) Stop() {
	if p.child != nil {
		_ = p.child.Process.Kill() // It may have exited.
		_ = p.child.Wait()         // It reports the signal.
		p.child = nil
	}
}

// Call sends a request and decodes the response. It returns a *LimitError if the call exceeds a limit.
func (p *Process) Call(ctx context.Context, limits Limits, request, response any) error {
	if p.child == nil {
		if err := p.start(); err != nil {
			return fmt.Errorf("start a worker process: %w", err)
		}
	}
	child := p.child
	meter := newMeter(child.Process.Pid, limits)
	done := make(chan error, 1)
	go func() { done <- p.exchange(request, response) }()
	ticker := time.NewTicker(sampleInterval)
	defer ticker.Stop()
	var cause error
	for cause == nil {
		select {
		case err := <-done:
			if err == nil {
				return nil
			}
			p.Stop()
			return fmt.Errorf("%w (%s)", ErrCrashed, child.ProcessState)
		case <-ctx.Done():
			cause = context.Cause(ctx)
		case <-ticker.C:
			cause = meter.check()
		}
	}
	p.Stop()
	<-done //nolint:errcheck // The error only reports the stop.
	return cause
}

func (p *Process) exchange(request, response any) error {
	if err := p.requests.Encode(request); err != nil {
		return err
	}
	return p.responses.Decode(response)
}
