package cli

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/conflict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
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

// warnOfUnreadFile reports that a command with only --project-name copies no edits, if the default Compose file mounts local
// files. The command cannot use that file, which may belong to another project.
func (f *composeFlags) warnOfUnreadFile(c *cobra.Command) {
	if f.project.Name == "" || len(f.project.Files) > 0 {
		return
	}
	p, err := project.Load(c.Context(), f.project)
	if err == nil && len(p.Local)+len(p.Secrets)+len(p.Configs) > 0 {
		c.PrintErrf("Warning: with only --project-name, edited files do not reach the services; add --file, or set %s=%s instead\n",
			consts.ComposeProjectName, f.project.Name)
	}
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
