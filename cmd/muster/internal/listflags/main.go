// Command listflags prints what scripts and configuration files may rely on in Muster's command
// line, one fact per line. A command or flag comes before the facts about it.
//
// scripts/check-compatibility runs this file in both the released and the current source tree,
// so it must compile in both.
package main

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/musterhq/muster/cmd/muster/internal/cli"
)

// maxArguments is the largest number of positional arguments that is probed.
const maxArguments = 3

func main() {
	root := cli.Command()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	printCommand(root, root.Name())
}

// printCommand lists each alias as a command, so a command can be renamed if its old name
// remains an alias.
func printCommand(c *cobra.Command, path string) {
	fmt.Println(path)
	// A group accepts any arguments only to report them as an unknown command.
	if !c.HasSubCommands() {
		for n := range maxArguments + 1 {
			if c.ValidateArgs(slices.Repeat([]string{"x"}, n)) == nil {
				fmt.Printf("%s: accepts %d positional arguments\n", path, n)
			}
		}
	}
	c.InitDefaultHelpFlag() // This also merges the inherited flags into c.Flags.
	c.InitDefaultVersionFlag()
	hasConfigFile := c.Flags().Lookup("config") != nil
	c.Flags().VisitAll(func(f *pflag.Flag) {
		flag := path + " --" + f.Name
		fmt.Println(flag)
		for _, fact := range flagFacts(f, hasConfigFile) {
			fmt.Printf("%s: %s\n", flag, fact)
		}
	})
	for _, sub := range c.Commands() {
		for _, name := range append([]string{sub.Name()}, sub.Aliases...) {
			printCommand(sub, path+" "+name)
		}
	}
}

func flagFacts(f *pflag.Flag, hasConfigFile bool) []string {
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
	if hasConfigFile && !f.Hidden && f.Name != "config" && f.Name != "help" {
		facts = append(facts, "is a configuration file key")
		if f.Annotations["muster/several"] != nil {
			facts = append(facts, "accepts a list in the configuration file")
		}
	}
	return facts
}
