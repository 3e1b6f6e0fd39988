package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli"
	"github.com/musterhq/muster/cmd/muster/internal/cli/host"
)

const (
	// commandIndexPage lists the top-level commands and describes the shared flags.
	commandIndexPage = "commands.md"
	// commandsDir has one page for each top-level command, and no other pages.
	commandsDir = "commands"
)

// commandPages returns the command reference by file name.
func commandPages() map[string]string {
	root := cli.Command()
	root.InitDefaultCompletionCmd()
	shared := findSharedFlags(root)
	pages := map[string]string{commandIndexPage: commandIndex(root, shared)}
	for _, top := range subcommands(root) {
		var sections []string
		for _, c := range visibleCommands(top) {
			sections = append(sections, commandSection(c, shared))
		}
		pages[pageOf(top)] = generatedNotice + strings.Join(sections, "\n")
	}
	return pages
}

// pageOf returns the file name of a top-level command's page.
func pageOf(top *cobra.Command) string {
	return commandsDir + "/" + top.Name() + ".md"
}

// commandIndex lists the top-level commands in the groups of the help.
func commandIndex(root *cobra.Command, shared sharedFlags) string {
	var b strings.Builder
	b.WriteString(generatedNotice + commandsIntro)
	for _, group := range append(slices.Clone(root.Groups()), &cobra.Group{Title: "Other commands"}) {
		fmt.Fprintf(&b, "\n## %s\n\n| Command | Purpose |\n|---|---|\n", strings.TrimSuffix(group.Title, ":"))
		for _, top := range subcommands(root) {
			if top.GroupID == group.ID {
				fmt.Fprintf(&b, "| [`%s`](%s) | %s |\n", top.CommandPath(), pageOf(top), cell(top.Short))
			}
		}
	}
	b.WriteString("\n## Shared flags\n\nEvery command accepts these flags:\n")
	b.WriteString(flagList(visibleFlags(root.PersistentFlags())))
	b.WriteString("\nEach command's section says which of these connection and output flags it accepts:\n")
	b.WriteString(flagList(shared))
	return b.String()
}

// subcommands returns the children of c, without the hidden ones.
func subcommands(c *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(c.Commands()), func(sub *cobra.Command) bool { return !sub.IsAvailableCommand() })
}

// visibleCommands returns c and its descendants, without the hidden ones.
func visibleCommands(c *cobra.Command) []*cobra.Command {
	out := []*cobra.Command{c}
	for _, sub := range subcommands(c) {
		out = append(out, visibleCommands(sub)...)
	}
	return out
}

// commandSection describes one command. The heading of a top-level command is the title of its page.
func commandSection(c *cobra.Command, shared sharedFlags) string {
	var b strings.Builder
	heading := "##"
	if c.Parent() == c.Root() {
		heading = "#"
	}
	fmt.Fprintf(&b, "%s %s\n", heading, c.CommandPath())
	if _, arguments, ok := strings.Cut(c.Use, " "); ok {
		fmt.Fprintf(&b, "\nArguments: `%s`\n", arguments)
	}
	b.WriteString(markdown(cmp.Or(c.Long, c.Short+".")))
	if len(c.Aliases) > 0 {
		fmt.Fprintf(&b, "\nAlias: `%s`.\n", strings.Join(c.Aliases, "`, `"))
	}
	b.WriteString(subcommandTable(c))
	if isHostCommand(c) {
		b.WriteString("\nRequires Linux.\n")
	}
	if c.Example != "" {
		fmt.Fprintf(&b, "\n```text\n%s\n```\n", dedent(c.Example))
	}
	b.WriteString(describeFlags(c, shared))
	return b.String()
}

// subcommandTable links to the sections of c's subcommands, which are on the same page.
func subcommandTable(c *cobra.Command) string {
	var rows strings.Builder
	for _, sub := range subcommands(c) {
		anchor := strings.ReplaceAll(sub.CommandPath(), " ", "-")
		fmt.Fprintf(&rows, "| [`%s`](#%s) | %s |\n", sub.Name(), anchor, cell(sub.Short))
	}
	if rows.Len() == 0 {
		return ""
	}
	return "\n| Subcommand | Purpose |\n|---|---|\n" + rows.String()
}

// isHostCommand reports whether c requires Linux although its parent does not.
func isHostCommand(c *cobra.Command) bool {
	parent := strings.TrimSpace(strings.TrimPrefix(c.Parent().CommandPath(), "muster"))
	return slices.ContainsFunc(host.Commands()[parent], func(h *cobra.Command) bool { return h.Name() == c.Name() })
}
