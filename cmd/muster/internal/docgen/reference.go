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
	pages := commandPages()
	pages["configuration.md"] = configurationPage()
	pages["annotations.md"] = annotationsPage()
	return pages
}

// writeReference writes the generated pages, and deletes those of commands that are no longer listed.
func writeReference(dir string) error {
	commands := filepath.Join(dir, commandsDir)
	if err := os.RemoveAll(commands); err != nil {
		return err
	}
	if err := os.MkdirAll(commands, 0o755); err != nil {
		return err
	}
	for name, text := range referencePages() {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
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

// describe returns a flag's default and its help. A default that is computed at run time is described at the end of
// the help.
func describe(f *pflag.Flag) (defaultValue, help string) {
	_, help = pflag.UnquoteUsage(f)
	if before, described, ok := strings.Cut(help, " (default"); ok {
		help, defaultValue = before, strings.TrimLeft(strings.TrimSuffix(described, ")"), ": ")
	} else if f.DefValue != "" && f.DefValue != "[]" {
		defaultValue = "`" + strings.Trim(f.DefValue, "[]") + "`"
	}
	return defaultValue, help
}

// configurationPage lists the flags of the services. If the services describe a key differently, it gets one row
// for each description.
func configurationPage() string {
	type row struct{ key, kind, defaultValue, help string }
	units, rows := map[row][]string{}, map[string][]row{}
	root := cli.Command()
	for _, service := range services {
		for _, f := range keysOf(root, service.command) {
			r := row{key: f.Name, kind: yamlType(f)}
			r.defaultValue, r.help = describe(f)
			if units[r] == nil {
				rows[r.key] = append(rows[r.key], r)
			}
			units[r] = append(units[r], "`"+service.unit+"`")
		}
	}
	var b strings.Builder
	b.WriteString(generatedNotice + configurationIntro + "\n| Key | Type | Default | Services | Description |\n|---|---|---|---|---|\n")
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		for _, r := range rows[key] {
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", key, r.kind, cell(r.defaultValue), strings.Join(units[r], ", "), cell(r.help))
		}
	}
	return b.String()
}

// keysOf returns the flags that a service's command accepts in the configuration file.
func keysOf(root *cobra.Command, command string) []*pflag.Flag {
	c, _, _ := root.Find([]string{command})
	return slices.DeleteFunc(visibleFlags(c.LocalNonPersistentFlags()), func(f *pflag.Flag) bool { return f.Name == "config" })
}

// yamlType names the YAML value that the configuration file accepts for a flag.
func yamlType(f *pflag.Flag) string {
	if f.Annotations[cmdline.ListAnnotation] != nil {
		return "list"
	}
	names := map[string]string{"stringSlice": "list", "stringToString": "map", "bool": "boolean", "int": "integer", "uint16": "integer", "duration": "duration"}
	return cmp.Or(names[f.Value.Type()], "string")
}
