// Command muster runs every component of a Muster cluster, and is the client that manages one.
package main

import (
	"fmt"
	"log/slog"
	"os"

	"github.com/musterhq/muster/cmd/muster/internal/cli"
	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/internal/process/logging"
)

func main() {
	serveIfWorker()
	if err := failpoint.FromEnvironment(); err != nil {
		_, _ = fmt.Fprintln(logging.AtLevel(os.Stderr, slog.LevelError), "muster:", err)
		os.Exit(1)
	}
	root := cli.Command()
	if cli.RunsServer(root, os.Args[1:]) {
		tuneServer()
	}
	os.Exit(cli.Main(root, os.Args[1:], os.Stdout, os.Stderr))
}
