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

// minRepeatedWords is the length from which a repeated passage is replaced by a link.
const minRepeatedWords = 30

// commandWriter writes the commands' sections, and describes each flag and each long passage only once.
type commandWriter struct {
	strings.Builder
	flags *flagIndex
	// firstUse maps a paragraph to the command whose section has it.
	firstUse map[string]*cobra.Command
}

func commandsPage() string {
	root := cli.Command()
	root.InitDefaultCompletionCmd()
	sections := &commandWriter{flags: newFlagIndex(root), firstUse: map[string]*cobra.Command{}}
	contents := "\n## Contents\n\n| Purpose | Commands |\n|---|---|\n"
	for _, group := range append(slices.Clone(root.Groups()), &cobra.Group{Title: "Other commands"}) {
		var links []string
		for _, top := range root.Commands() {
			if top.GroupID != group.ID || !top.IsAvailableCommand() {
				continue
			}
			links = append(links, link(top.Name(), top))
			for _, c := range visibleCommands(top) {
				sections.write(c)
			}
		}
		contents += fmt.Sprintf("| %s | %s |\n", strings.TrimSuffix(group.Title, ":"), strings.Join(links, ", "))
	}
	return generatedNotice + commandsIntro + contents +
		"\n## Shared flags\n\nEvery command accepts these flags:\n" + flagList(visibleFlags(root.PersistentFlags())) +
		"\nEach command's section says which of these flags it accepts:\n" + flagList(sections.flags.sharedFlags()) + sections.String()
}

// visibleCommands returns c and its descendants, without the hidden ones.
func visibleCommands(c *cobra.Command) []*cobra.Command {
	if !c.IsAvailableCommand() {
		return nil
	}
	out := []*cobra.Command{c}
	for _, sub := range c.Commands() {
		out = append(out, visibleCommands(sub)...)
	}
	return out
}

func link(text string, c *cobra.Command) string {
	return fmt.Sprintf("[`%s`](#%s)", text, strings.ReplaceAll(c.CommandPath(), " ", "-"))
}

func (w *commandWriter) write(c *cobra.Command) {
	fmt.Fprintf(w, "\n## %s\n", c.CommandPath())
	if _, arguments, ok := strings.Cut(c.Use, " "); ok {
		fmt.Fprintf(w, "\nArguments: `%s`\n", arguments)
	}
	w.writeHelp(c)
	if len(c.Aliases) > 0 {
		fmt.Fprintf(w, "\nAlias: `%s`.\n", strings.Join(c.Aliases, "`, `"))
	}
	var subcommands []string
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			subcommands = append(subcommands, link(sub.Name(), sub))
		}
	}
	if len(subcommands) > 0 {
		fmt.Fprintf(w, "\nSubcommands: %s.\n", strings.Join(subcommands, ", "))
	}
	if isHostCommand(c) {
		w.WriteString("\nRequires Linux.\n")
	}
	if c.Example != "" {
		fmt.Fprintf(w, "\n```text\n%s\n```\n", dedent(c.Example))
	}
	w.WriteString(w.flags.describeAll(c))
}

// writeHelp writes a command's description, with a link in place of each long passage that an earlier command has.
func (w *commandWriter) writeHelp(c *cobra.Command) {
	paragraphs := strings.Split(strings.Trim(cmp.Or(c.Long, c.Short+"."), "\n"), "\n\n")
	for len(paragraphs) > 0 {
		source, n := w.firstUse[paragraphs[0]], 1
		for source != nil && n < len(paragraphs) && w.firstUse[paragraphs[n]] == source {
			n++
		}
		passage := strings.Join(paragraphs[:n], "\n\n")
		if words := strings.Fields(passage); source != nil && len(words) >= minRepeatedWords {
			fmt.Fprintf(w, "\nSee also \"%s …\" under %s.\n", escape(strings.Join(words[:6], " ")), link(source.CommandPath(), source))
		} else {
			w.WriteString(markdown(passage))
		}
		w.firstUse[paragraphs[0]] = cmp.Or(source, c)
		paragraphs = paragraphs[n:]
	}
}

// isHostCommand reports whether c requires Linux although its parent does not.
func isHostCommand(c *cobra.Command) bool {
	parent := strings.TrimSpace(strings.TrimPrefix(c.Parent().CommandPath(), "muster"))
	return slices.ContainsFunc(host.Commands()[parent], func(h *cobra.Command) bool { return h.Name() == c.Name() })
}
