// Command standalone is `muster container-log` without the rest of Muster, which needs less than half the memory.
// scripts/embed-log-writer embeds it in the muster binary.
package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/musterhq/muster/agent/logs/writer"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		_, _ = fmt.Fprintln(os.Stderr, "muster: log writer:", err)
		os.Exit(1)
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
