package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// minSharedUses is the number of commands from which a flag is described under "Shared flags".
const minSharedUses = 3

// flagIndex decides where each flag is described. Two flags are the same if their list items are.
type flagIndex struct {
	root *cobra.Command
	// keys has the distinct items of each configuration key.
	keys map[string][]string
	// shared has the most common flag of each name.
	shared map[string]*pflag.Flag
}

func newFlagIndex(root *cobra.Command) *flagIndex {
	x := &flagIndex{root: root, keys: map[string][]string{}, shared: map[string]*pflag.Flag{}}
	for _, service := range services {
		for _, f := range keysOf(root, service.command) {
			if !slices.Contains(x.keys[f.Name], flagItem(f)) {
				x.keys[f.Name] = append(x.keys[f.Name], flagItem(f))
			}
		}
	}
	uses := map[string]int{}
	for _, c := range visibleCommands(root) {
		for _, f := range visibleFlags(c.LocalNonPersistentFlags()) {
			item, common := flagItem(f), x.shared[f.Name]
			uses[item]++
			if uses[item] >= minSharedUses && !x.isKey(f) && (common == nil || uses[item] > uses[flagItem(common)]) {
				x.shared[f.Name] = f
			}
		}
	}
	return x
}

// isKey reports whether the configuration reference describes f, and no other flag of that name.
func (x *flagIndex) isKey(f *pflag.Flag) bool {
	return slices.Equal(x.keys[f.Name], []string{flagItem(f)})
}

func (x *flagIndex) sharedFlags() (flags []*pflag.Flag) {
	for _, name := range slices.Sorted(maps.Keys(x.shared)) {
		flags = append(flags, x.shared[name])
	}
	return flags
}

// describeAll describes the flags that only c has, and says where the others are described.
func (x *flagIndex) describeAll(c *cobra.Command) string {
	flags, text := visibleFlags(c.LocalNonPersistentFlags()), ""
	for _, service := range services {
		keys := keysOf(x.root, service.command)
		others := slices.DeleteFunc(slices.Clone(flags), func(f *pflag.Flag) bool {
			return slices.ContainsFunc(keys, func(key *pflag.Flag) bool { return flagItem(key) == flagItem(f) })
		})
		if len(flags)-len(others) == len(keys) {
			flags = others
			text = fmt.Sprintf("\nEvery [configuration key](configuration.md#keys) of the service `%s` is also a flag.\n", service.unit)
		}
	}
	var own []*pflag.Flag
	var shared, keys []string
	for _, f := range flags {
		switch common := x.shared[f.Name]; {
		case x.isKey(f):
			keys = append(keys, "`--"+f.Name+"`")
		case common != nil && flagItem(common) == flagItem(f):
			shared = append(shared, "`--"+f.Name+"`")
		default:
			own = append(own, f)
		}
	}
	if len(keys) > 0 {
		text += "\nFlags that are [configuration keys](configuration.md#keys): " + strings.Join(keys, ", ") + ".\n"
	}
	if len(shared) > 0 {
		text += "\n[Shared flags](#shared-flags): " + strings.Join(shared, ", ") + ".\n"
	}
	return flagList(own) + text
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
