// Package reexec runs the helper processes that containerd starts alongside containers. Every pod has at least
// one, so they run from init, before most other packages are initialized. Initializing those would cost each
// helper memory and delay the container's start. The idle upgrader waits here for the same reason.
//
// Go initializes packages in import path order, as soon as their imports are initialized. This package must
// therefore import little, which TestReexecRunsBeforeOtherPackagesInitialize checks.
package reexec

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/musterhq/muster/agent/logs/writer"
	"github.com/musterhq/muster/agent/runtime/containerd/reaper"
	"github.com/musterhq/muster/agent/runtime/containerd/stdin"
	"github.com/musterhq/muster/cmd/muster/internal/reexec/standby"
)

// Hidden subcommands.
const (
	// LogWriter writes a container's output to its log.
	LogWriter = "container-log"
	// Reaper is PID 1 in a pod that shares its process namespace.
	Reaper = "reap"
)

var commands = map[string]func(args []string) error{LogWriter: writeLog, Reaper: reap, standby.Command: standby.Main}

func init() {
	if stdin.Invoked(os.Args) {
		_, _ = fmt.Fprintln(os.Stderr, "muster:", stdin.Exec(os.Args))
		os.Exit(1)
	}
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		return
	}
	if err := commands[os.Args[1]](os.Args[2:]); err != nil {
		_, _ = fmt.Fprintf(os.Stderr, "muster: %s: %v\n", os.Args[1], err)
		os.Exit(1)
	}
	os.Exit(0)
}

var errUsage = errors.New("this command is for containerd")

func writeLog(args []string) error {
	if len(args) != 1 {
		return errUsage
	}
	cfg, err := writer.Parse(args[0])
	if err != nil {
		return err
	}
	return writer.Main(cfg)
}

func reap(args []string) error {
	if len(args) != 0 {
		return errUsage
	}
	// A signal from a container must not terminate the pod. The runtime stops the reaper with SIGKILL.
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT)
	return reaper.Run(context.Background())
}
