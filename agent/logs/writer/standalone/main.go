// Command standalone is `muster container-log` without the rest of Muster, which needs less than half the memory.
// scripts/build/log-writer embeds it in the muster binary.
package main

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/musterhq/muster/agent/logs/writer"
)

func main() {
	useOneProcessor()
	if err := run(os.Args[1:]); err != nil {
		_, _ = fmt.Fprintln(os.Stderr, "muster: log writer:", err)
		os.Exit(1)
	}
}

// useOneProcessor restarts the process with GOMAXPROCS=1, which containerd cannot set. The runtime allocates memory for
// each core before main, and runtime.GOMAXPROCS only allocates more.
func useOneProcessor() {
	if os.Getenv("GOMAXPROCS") == "" {
		_ = syscall.Exec(os.Args[0], os.Args, []string{"GOMAXPROCS=1"}) // After a failure, this process does the work.
	}
}

// run ignores the subcommand's name, because there is only one.
func run(args []string) error {
	if len(args) != 2 {
		return errors.New("this command is for containerd")
	}
	cfg, err := writer.Parse(args[1])
	if err != nil {
		return err
	}
	return writer.Main(cfg)
}
