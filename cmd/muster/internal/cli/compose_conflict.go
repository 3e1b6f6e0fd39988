package cli

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/conflict"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
)

// addConflictFlags adds the flags of the commands that copy edited files. conflictPolicy reads them.
func addConflictFlags(c *cobra.Command) {
	c.Flags().Bool(conflict.KeepFlag, false,
		"keep the service's version of each file or database that has also changed locally, or in a Docker volume")
	c.Flags().Bool(conflict.TakeFlag, false,
		"copy your local version of each file that the service has also changed, and save the service's version")
	c.MarkFlagsMutuallyExclusive(conflict.KeepFlag, conflict.TakeFlag)
}

func conflictPolicy(c *cobra.Command) conflict.Policy {
	policy := conflict.Policy{Command: commandLine(c, c.Flags().Args())}
	prompts := cmdline.ConfirmFlags{TerminalOnly: true}
	switch {
	case cmdline.IsSet(c, conflict.KeepFlag):
		policy.Choice = conflict.KeepService
	case cmdline.IsSet(c, conflict.TakeFlag):
		policy.Choice = conflict.TakeLocal
	case !prompts.Unattended(c):
		policy.Ask = askAboutConflicts(c)
	}
	return policy
}

// askAboutConflicts returns a prompt that repeats an answer in upper case for the remaining files.
func askAboutConflicts(c *cobra.Command) func(string) conflict.Choice {
	choices := map[string]conflict.Choice{"s": conflict.KeepService, "l": conflict.TakeLocal}
	var forAll conflict.Choice
	return func(file string) conflict.Choice {
		if forAll != conflict.Undecided {
			return forAll
		}
		_, _ = fmt.Fprintf(c.Root().ErrOrStderr(), "Your local change conflicts with the service's version of %s.\n"+
			"Keep the service's version (s), copy your local version (l), or cancel? S and L apply to all files. [s/l/S/L/C] ", file)
		line, _ := bufio.NewReader(cmdline.Stdin(c)).ReadString('\n') // EOF cancels.
		answer := strings.TrimSpace(line)
		choice := choices[strings.ToLower(answer)]
		if answer != strings.ToLower(answer) {
			forAll = choice
		}
		return choice
	}
}
