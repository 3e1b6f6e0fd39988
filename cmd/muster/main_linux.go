package main

import (
	"fmt"
	"log/slog"
	"os"
	"runtime"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/projectworker"
	_ "github.com/musterhq/muster/cmd/muster/internal/reexec" // Its subcommands run from init and never reach main.
	_ "github.com/musterhq/muster/cmd/muster/internal/reexec/wireguard"
	"github.com/musterhq/muster/internal/linux/timerslack"
	"github.com/musterhq/muster/internal/process/logging"
)

// init keeps main on the process's first thread. A member of a dev cluster enters its namespaces and calls exec
// on one thread. On any other thread, the process would look like a zombie until exec completes.
func init() { runtime.LockOSThread() }

// tuneServer reduces the timer wakeups of a server.
func tuneServer() {
	if err := timerslack.Relax(); err != nil {
		_, _ = fmt.Fprintln(logging.AtLevel(os.Stderr, slog.LevelWarn), "muster: setting the timer slack failed, so the server will use more CPU time:", err)
	}
}

// serveIfWorker does not return in the worker process of a server.
func serveIfWorker() { projectworker.ServeIfInvoked() }
