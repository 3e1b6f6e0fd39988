package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// addAliases adds ls for every list command. Call it when the rest of the tree is complete.
func addAliases(root *cobra.Command) {
	nested := []*cobra.Command{find(root, "backup host-path"), find(root, "volume trash")}
	for _, group := range append(nested, root.Commands()...) {
		if list := find(group, "list"); list != group {
			addAlias(group, "ls", list)
		}
	}
}

// addAlias adds a hidden copy of target that shares its flags. Cobra's own aliases appear in the help.
func addAlias(parent *cobra.Command, name string, target *cobra.Command) {
	target.Flags() // Create the flag set before the copy.
	alias := *target
	alias.Use = name + strings.TrimPrefix(target.Use, target.Name())
	alias.Hidden = true
	alias.Args = func(_ *cobra.Command, args []string) error { return target.ValidateArgs(args) } // Errors name the target.
	alias.RunE = func(c *cobra.Command, args []string) error {
		// Some flags keep the command that they were added to, and use its context and its standard error.
		target.SetContext(c.Context())
		target.SetErr(c.ErrOrStderr())
		return target.RunE(target, args)
	}
	alias.SetHelpFunc(func(_ *cobra.Command, args []string) {
		target.InitDefaultHelpFlag()
		target.Flag("help").Usage = "help for " + target.Name() // Cobra has named the alias.
		target.HelpFunc()(target, args)
	})
	parent.AddCommand(&alias)
}

// find returns the command at a path below c, or its closest ancestor that exists.
func find(c *cobra.Command, path string) *cobra.Command {
	found, _, _ := c.Find(strings.Fields(path))
	return found
}
