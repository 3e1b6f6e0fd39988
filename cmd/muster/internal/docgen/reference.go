package main

import (
	"cmp"
	_ "embed"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/musterhq/muster/cmd/muster/internal/cli"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/cli/host"
)

const generatedNotice = "<!-- Generated from the help texts by go generate ./cmd/muster/internal/docgen. Do not edit. -->\n\n"

var (
	//go:embed commands_intro.md
	commandsIntro string
	//go:embed configuration_intro.md
	configurationIntro string
)

// services are the packaged systemd services, with the command that each runs.
var services = []struct{ unit, command string }{{"muster", "start"}, {"muster-server", "server"}, {"muster-agent", "agent"}}

// referencePages returns the generated pages by file name.
func referencePages() map[string]string {
	return map[string]string{"commands.md": commandsPage(), "configuration.md": configurationPage(), "annotations.md": annotationsPage()}
}

func writeReference(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for name, text := range referencePages() {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func commandsPage() string {
	root := cli.Command()
	root.InitDefaultCompletionCmd()
	var contents, sections strings.Builder
	for _, group := range append(slices.Clone(root.Groups()), &cobra.Group{Title: "Other commands"}) {
		fmt.Fprintf(&contents, "\n### %s\n\n| Command | Description |\n|---|---|\n", strings.TrimSuffix(group.Title, ":"))
		for _, top := range root.Commands() {
			if top.GroupID != group.ID {
				continue
			}
			for _, c := range visibleCommands(top) {
				path := c.CommandPath()
				fmt.Fprintf(&contents, "| [`%s`](#%s) | %s |\n", path, strings.ReplaceAll(path, " ", "-"), cell(c.Short))
				sections.WriteString(commandSection(c))
			}
		}
	}
	return generatedNotice + commandsIntro + "\nEvery command accepts these flags:\n" + flagTable(root.PersistentFlags()) +
		"\n## Contents\n" + contents.String() + sections.String()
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

func commandSection(c *cobra.Command) string {
	var b strings.Builder
	flags, usage := c.LocalNonPersistentFlags(), c.UseLine()
	if c.HasSubCommands() && !flags.HasAvailableFlags() {
		usage = c.CommandPath() + " [command]"
	}
	fmt.Fprintf(&b, "\n## %s\n\n```text\n%s\n```\n", c.CommandPath(), usage)
	b.WriteString(markdown(cmp.Or(c.Long, c.Short+".")))
	if len(c.Aliases) > 0 {
		fmt.Fprintf(&b, "\nAlias: `%s`.\n", strings.Join(c.Aliases, "`, `"))
	}
	if isHostCommand(c) {
		b.WriteString("\nThis command requires Linux.\n")
	}
	if c.Example != "" {
		fmt.Fprintf(&b, "\nExamples:\n\n```text\n%s\n```\n", dedent(c.Example))
	}
	if flags.HasAvailableFlags() {
		b.WriteString(flagTable(flags))
	}
	return b.String()
}

func isHostCommand(c *cobra.Command) bool {
	for parent, commands := range host.Commands() {
		for _, h := range commands {
			if strings.HasPrefix(c.CommandPath()+" ", strings.TrimSpace("muster "+parent)+" "+h.Name()+" ") {
				return true
			}
		}
	}
	return false
}

// markdown converts a help text. An indented paragraph becomes a list if it has bullets, and a code block otherwise.
func markdown(help string) string {
	var b strings.Builder
	for paragraph := range strings.SplitSeq(strings.Trim(help, "\n"), "\n\n") {
		switch {
		case strings.HasPrefix(paragraph, "  * "):
			paragraph = escape(dedent(paragraph))
		case strings.HasPrefix(paragraph, "  "), strings.HasPrefix(paragraph, "\t"):
			paragraph = "```text\n" + dedent(paragraph) + "\n```"
		default:
			paragraph = escape(paragraph)
		}
		b.WriteString("\n" + paragraph + "\n")
	}
	return b.String()
}

func dedent(text string) string {
	return strings.NewReplacer("\n  ", "\n", "\n\t", "\n").Replace("\n" + text)[1:]
}

// escape keeps "<" outside code spans from starting an HTML tag.
func escape(text string) string {
	parts := strings.Split(text, "`")
	for i := 0; i < len(parts); i += 2 {
		parts[i] = strings.ReplaceAll(parts[i], "<", "&lt;")
	}
	return strings.Join(parts, "`")
}

// cell formats text for a table cell.
func cell(text string) string { return strings.ReplaceAll(escape(text), "|", `\|`) }

func flagTable(flags *pflag.FlagSet) string {
	var b strings.Builder
	b.WriteString("\n| Flag | Default | Description |\n|---|---|---|\n")
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		name := "--" + f.Name
		if value, _ := pflag.UnquoteUsage(f); value != "" && f.NoOptDefVal != "" {
			name += "[=" + value + "]"
		} else if value != "" {
			name += " " + value
		}
		if name = "`" + name + "`"; f.Shorthand != "" {
			name += ", `-" + f.Shorthand + "`"
		}
		defaultValue, help := describe(f)
		fmt.Fprintf(&b, "| %s | %s | %s |\n", cell(name), defaultValue, help)
	})
	return b.String()
}

// describe returns the table cells for a flag's default and its help. A default that is computed at run time is
// described at the end of the help, and moves to the first cell.
func describe(f *pflag.Flag) (defaultValue, help string) {
	_, help = pflag.UnquoteUsage(f)
	if before, described, ok := strings.Cut(help, " (default"); ok {
		help, defaultValue = before, strings.TrimLeft(strings.TrimSuffix(described, ")"), ": ")
	} else if f.DefValue != "" && f.DefValue != "[]" {
		defaultValue = "`" + strings.Trim(f.DefValue, "[]") + "`"
	}
	return cell(defaultValue), cell(help)
}

// configurationPage lists the flags of the services. If the services describe a key differently, it gets one row
// for each description.
func configurationPage() string {
	type row struct{ key, kind, defaultValue, help string }
	units, rows := map[row][]string{}, map[string][]row{}
	root := cli.Command()
	for _, service := range services {
		c, _, _ := root.Find([]string{service.command})
		c.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
			if f.Hidden || f.Name == "config" {
				return
			}
			r := row{key: f.Name, kind: yamlType(f)}
			r.defaultValue, r.help = describe(f)
			if units[r] == nil {
				rows[r.key] = append(rows[r.key], r)
			}
			units[r] = append(units[r], "`"+service.unit+"`")
		})
	}
	var b strings.Builder
	b.WriteString(generatedNotice + configurationIntro + "\n| Key | Type | Default | Services | Description |\n|---|---|---|---|---|\n")
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		for _, r := range rows[key] {
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", key, r.kind, r.defaultValue, strings.Join(units[r], ", "), r.help)
		}
	}
	return b.String()
}

// yamlType names the YAML value that the configuration file accepts for a flag.
func yamlType(f *pflag.Flag) string {
	if f.Annotations[cmdline.ListAnnotation] != nil {
		return "list"
	}
	names := map[string]string{"stringSlice": "list", "stringToString": "map", "bool": "boolean", "int": "integer", "uint16": "integer", "duration": "duration"}
	return cmp.Or(names[f.Value.Type()], "string")
}
