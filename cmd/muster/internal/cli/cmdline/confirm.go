package cmdline

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
)

// ConfirmFlags are the flags of commands that ask for confirmation before an irreversible change.
type ConfirmFlags struct {
	// TerminalOnly lets the command proceed if standard input is not a terminal. Set it if scripts already run the
	// command without --yes.
	TerminalOnly bool
	// Insist makes a TerminalOnly command prompt even if standard error is redirected. Set it if a release already
	// prompts, so that no redirection removes that safeguard.
	Insist bool
	DryRun bool
	yes    bool
}

var (
	errDeclined = errors.New("nothing was changed")
	// errDryRun ends a command successfully at its prompt.
	errDryRun = errors.New("dry run")
)

// AddYes adds --yes to c.
func (f *ConfirmFlags) AddYes(c *cobra.Command) {
	c.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
}

// Add adds --yes and --dry-run to c, whose RunE must already be set.
func (f *ConfirmFlags) Add(c *cobra.Command) {
	f.AddYes(c)
	c.Flags().BoolVar(&f.DryRun, "dry-run", false, "show what would happen without changing anything")
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		err := run(c, args)
		if errors.Is(err, errDryRun) {
			return nil
		}
		return err
	}
}

// Unattended reports whether the command proceeds without a prompt and without --yes. A script that redirects
// standard error would hide the prompt, and a background job cannot answer it, so they get none.
func (f *ConfirmFlags) Unattended(c *cobra.Command) bool {
	hidden := (stderrRedirected(c) || inBackground(c.InOrStdin())) && !f.Insist && !f.DryRun
	return f.TerminalOnly && !f.yes && (hidden || !IsTerminal(c.InOrStdin()))
}

func stderrRedirected(c *cobra.Command) bool {
	stderr, isFile := c.Root().ErrOrStderr().(*os.File)
	return isFile && !IsTerminal(stderr)
}

// Ask returns nil if the command may carry out the plan that it has printed. Otherwise, the command must return the
// error, also in a dry run.
func (f *ConfirmFlags) Ask(c *cobra.Command) error {
	switch {
	case f.DryRun:
		return errDryRun
	case f.yes || f.Unattended(c):
		return nil
	case !IsTerminal(c.InOrStdin()):
		return fmt.Errorf("%w: confirmation requires a terminal; use --yes to skip it", errDeclined)
	}
	prompt := c.Root().ErrOrStderr() // --quiet does not silence the root.
	if stderrRedirected(c) {
		prompt = c.Root().OutOrStdout()
	}
	_, _ = fmt.Fprint(prompt, "\nContinue? [y/N] ")
	answer, _ := bufio.NewReader(Stdin(c)).ReadString('\n') // EOF means no
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return nil
	}
	return errDeclined
}

// AskAbout prints a plan to standard error, and then calls Ask. An unattended command prints nothing, so the output
// that scripts read stays the same.
func (f *ConfirmFlags) AskAbout(c *cobra.Command, plan string) error {
	if f.yes {
		c.PrintErrln(plan)
	} else if !f.Unattended(c) {
		c.Root().PrintErrln(plan)
	}
	return f.Ask(c)
}
