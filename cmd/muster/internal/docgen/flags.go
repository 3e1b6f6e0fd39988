package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// sharedNames are the connection and output flags, which the reference describes only once.
var sharedNames = []string{"context", "kubeconfig", "output"}

// sharedFlags has the most common flag of each shared name. Two flags are the same if their list items are.
type sharedFlags []*pflag.Flag

func findSharedFlags(root *cobra.Command) sharedFlags {
	var shared sharedFlags
	for _, name := range sharedNames {
		var common *pflag.Flag
		uses := map[string]int{}
		for _, c := range visibleCommands(root) {
			f := c.LocalFlags().Lookup(name)
			if f == nil {
				continue
			}
			uses[flagItem(f)]++
			if common == nil || uses[flagItem(f)] > uses[flagItem(common)] {
				common = f
			}
		}
		shared = append(shared, common)
	}
	return shared
}

func (s sharedFlags) contains(f *pflag.Flag) bool {
	return slices.ContainsFunc(s, func(common *pflag.Flag) bool { return flagItem(common) == flagItem(f) })
}

// describeFlags describes the flags of c in full, except that it only names the shared flags.
func describeFlags(c *cobra.Command, shared sharedFlags) string {
	var own []*pflag.Flag
	var names []string
	for _, f := range visibleFlags(c.LocalFlags()) {
		if shared.contains(f) {
			names = append(names, "`--"+f.Name+"`")
		} else {
			own = append(own, f)
		}
	}
	text := flagList(own)
	if len(names) > 0 {
		text += fmt.Sprintf("\n[Shared flags](../%s#shared-flags): %s.\n", commandIndexPage, strings.Join(names, ", "))
	}
	for _, service := range services {
		if c.CommandPath() == "muster "+service.command {
			text += fmt.Sprintf("\nEvery flag except `--config` is also a [configuration key](../configuration.md#keys) of the service `%s`.\n", service.unit)
		}
	}
	return text
}

func visibleFlags(set *pflag.FlagSet) (flags []*pflag.Flag) {
	set.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			flags = append(flags, f)
		}
	})
	return flags
}

func flagList(flags []*pflag.Flag) (text string) {
	for _, f := range flags {
		text += "\n" + flagItem(f)
	}
	if text == "" {
		return ""
	}
	return text + "\n"
}

func flagItem(f *pflag.Flag) string {
	name := "--" + f.Name
	if value, _ := pflag.UnquoteUsage(f); value != "" && f.NoOptDefVal != "" {
		name += "[=" + value + "]"
	} else if value != "" {
		name += " " + value
	}
	name = "`" + name + "`"
	if f.Shorthand != "" {
		name += ", `-" + f.Shorthand + "`"
	}
	defaultValue, help := describe(f)
	if defaultValue != "" && defaultValue != "`false`" {
		help += " (default: " + defaultValue + ")"
	}
	return "* " + name + ": " + escape(help)
}
