// Command listflags prints what scripts and configuration files may rely on in Muster's command
// line, as the JSON that integration/cmd/compatibility reads.
//
// scripts/check/compatibility runs this file in both the released and the current source tree,
// so it must compile in both.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/musterhq/muster/cmd/muster/internal/cli"
)

// maxArguments is the largest number of positional arguments that is probed.
const maxArguments = 3

type command struct {
	Path   string
	Hidden bool
	Facts  []string
	Flags  []flag
}

type flag struct {
	Name          string
	Hidden, IsKey bool
	Facts         []string
}

func main() {
	root := cli.Command()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	if err := json.NewEncoder(os.Stdout).Encode(list(root, root.Name(), false)); err != nil {
		fmt.Fprintln(os.Stderr, "listflags:", err)
		os.Exit(1)
	}
}

// list returns a command and its subcommands. Each alias is listed as a command, so a command can be renamed if its
// old name remains an alias.
func list(c *cobra.Command, path string, hidden bool) []command {
	listed := command{Path: path, Hidden: hidden}
	// A group accepts any arguments only to report them as an unknown command.
	if !c.HasSubCommands() {
		for n := range maxArguments + 1 {
			if c.ValidateArgs(slices.Repeat([]string{"x"}, n)) == nil {
				listed.Facts = append(listed.Facts, fmt.Sprintf("accepts %d positional arguments", n))
			}
		}
	}
	c.InitDefaultHelpFlag() // This also merges the inherited flags into c.Flags.
	c.InitDefaultVersionFlag()
	hasConfigFile := c.Flags().Lookup("config") != nil
	c.Flags().VisitAll(func(f *pflag.Flag) { listed.Flags = append(listed.Flags, describe(f, hasConfigFile)) })
	all := []command{listed}
	for _, sub := range c.Commands() {
		for _, name := range append([]string{sub.Name()}, sub.Aliases...) {
			all = append(all, list(sub, path+" "+name, hidden || sub.Hidden)...)
		}
	}
	return all
}

func describe(f *pflag.Flag, hasConfigFile bool) flag {
	facts := []string{"has type " + f.Value.Type(), fmt.Sprintf("defaults to %q", f.DefValue)}
	if f.Shorthand != "" {
		facts = append(facts, "has shorthand -"+f.Shorthand)
	}
	if f.NoOptDefVal == "" {
		facts = append(facts, "takes the next argument as its value")
	} else {
		facts = append(facts, fmt.Sprintf("means %q without a value", f.NoOptDefVal))
	}
	// These conditions mirror readConfigFile and flagValues in package cli.
	isKey := hasConfigFile && !f.Hidden && f.Name != "config" && f.Name != "help"
	if isKey && f.Annotations["muster/several"] != nil {
		facts = append(facts, "accepts a list in the configuration file")
	}
	return flag{Name: f.Name, Hidden: f.Hidden, IsKey: isKey, Facts: facts}
}
