package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

const helpWidth = 80

// helpGroups are the sections of the root command's help, which must fit on one screen. It lists all other commands by name.
var helpGroups = []struct{ title, commands string }{
	{"Get started:", "machine dev start dashboard"},
	{"Deploy:", "compose git apply image rollout"},
	{"Find problems:", "status logs explain top history alerts doctor"},
	{"Get data back:", "restore undo backup volume"},
	{"Operate:", "upgrade settings token kubeconfig"},
}

// unlisted commands are run by Muster's own services, or have a better alternative. They keep working.
var unlisted = []string{"ingress serve", "upgrade serve", "volume history", "volume restore", "volume trash restore"}

// organizeHelp assigns the commands to their help sections, and gives the root command its short help.
func organizeHelp(root *cobra.Command) {
	for _, path := range unlisted {
		if c := find(root, path); c.CommandPath() == root.Name()+" "+path {
			c.Hidden = true
		}
	}
	for _, group := range helpGroups {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for name := range strings.FieldsSeq(group.commands) {
			if c := find(root, name); c != root && !c.Hidden {
				c.GroupID = group.title
			}
		}
	}
	standard := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		if c != root {
			standard(c, args)
			return
		}
		_, _ = fmt.Fprint(c.OutOrStdout(), rootHelp(root))
	})
}

func rootHelp(root *cobra.Command) string {
	var help strings.Builder
	help.WriteString(root.Long + "\n\n")
	for _, group := range helpGroups {
		help.WriteString(group.title + "\n")
		for name := range strings.FieldsSeq(group.commands) {
			if c := find(root, name); c.GroupID == group.title {
				fmt.Fprintf(&help, "  %-11s %s\n", name, c.Short)
			}
		}
	}
	var others []string
	for _, c := range root.Commands() {
		if c.GroupID == "" && c.IsAvailableCommand() {
			others = append(others, c.Name())
		}
	}
	slices.Sort(others)
	help.WriteString("Other commands:\n" + wrapNames(others))
	help.WriteString("\nFor a command's flags and examples, run \"muster COMMAND --help\".\n")
	return help.String()
}

// wrapNames returns indented lines of names.
func wrapNames(names []string) (text string) {
	line := " "
	for word := range strings.FieldsSeq(strings.Join(names, ", ")) {
		if len(line)+1+len(word) > helpWidth {
			text += line + "\n"
			line = " "
		}
		line += " " + word
	}
	return text + line + "\n"
}
