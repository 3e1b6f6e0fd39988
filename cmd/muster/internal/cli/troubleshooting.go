package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
)

// nextSteps says, for each troubleshooting command, where to continue.
var nextSteps = map[string]string{
	"status": "Next: `muster explain` diagnoses one pod, Service or Ingress, and `muster health`\n" +
		"checks the components on one machine. From your own computer, use\n" +
		"`muster machine doctor` and `muster machine logs`.",
	"health": "Next: `muster doctor` checks this machine's kernel, ports and network, and suggests\n" +
		"fixes. For the whole cluster, start with `muster status`.",
	"doctor": "Next: `muster explain` diagnoses one pod, Service or Ingress. For the whole cluster,\n" +
		"start with `muster status`.",
	"explain": "Next: `muster logs` and `muster events` show what happened, and `muster support dump`\n" +
		"collects a bug report. For the whole cluster, start with `muster status`.",
}

// addNextSteps ends the help of each troubleshooting command with its next step.
func addNextSteps(root *cobra.Command) {
	for name, next := range nextSteps {
		find(root, name).Long += "\n\n" + next
	}
}

// printNextStep prints the next step after a troubleshooting command, but only for a person at a terminal.
func printNextStep(c *cobra.Command, stderr io.Writer) {
	if valueOf(c, "output") != cmdline.TableFormat || cmdline.IsSet(c, "help") || cmdline.IsSet(c, cmdline.QuietFlag) {
		return
	}
	for c.Parent() != c.Root() {
		c = c.Parent()
	}
	if next := nextSteps[c.Name()]; next != "" && cmdline.IsTerminal(stderr) {
		_, _ = fmt.Fprintf(stderr, "\n%s\n", next)
	}
}
