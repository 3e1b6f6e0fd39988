package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestLongRunningCommandsTakeAConfigFile(t *testing.T) {
	root := Command()
	for _, name := range []string{"start", "server", "apiserver", "agent", "scheduler", "controller-manager"} {
		c, _, err := root.Find([]string{name})
		if err != nil || c.Flags().Lookup("config") == nil {
			t.Errorf("%s has no --config (%v)", name, err)
		}
	}
}

func TestLinuxOnlyMatchesHostCommands(t *testing.T) {
	paths := func(commands map[string][]*cobra.Command) (out []string) {
		for parent, children := range commands {
			for _, c := range children {
				out = append(out, parent+" "+c.Name())
			}
		}
		slices.Sort(out)
		return out
	}
	if got, want := paths(linuxOnlyPlaceholders()), paths(hostCommands()); !slices.Equal(got, want) {
		t.Errorf("linuxOnly has %q, want %q", got, want)
	}
}

func TestPlaceholderNamesLinux(t *testing.T) {
	for _, line := range []string{"agent --join x", "dev up", "server --help"} {
		root := &cobra.Command{Use: "muster", SilenceErrors: true, SilenceUsage: true}
		root.AddCommand(linuxOnlyPlaceholders()[""]...)
		args := strings.Fields(line)
		root.SetArgs(args)
		if err := root.Execute(); err == nil || !strings.HasPrefix(err.Error(), "`muster "+args[0]+"` requires Linux") {
			t.Errorf("muster %s: %v", line, err)
		}
	}
}

func TestRootHelpFitsOnOneScreenAndNamesEveryCommand(t *testing.T) {
	const maxLines = 40
	root := Command()
	root.InitDefaultCompletionCmd()
	help := rootHelp(root)
	if lines := strings.Count(help, "\n"); lines > maxLines {
		t.Errorf("the help has %d lines, want at most %d", lines, maxLines)
	}
	for line := range strings.Lines(help) {
		if len(line)-1 > helpWidth {
			t.Errorf("a line has more than %d columns: %s", helpWidth, line)
		}
	}
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() && !regexp.MustCompile(` `+c.Name()+`[ ,\n]`).MatchString(help) {
			t.Errorf("the help does not name %s", c.Name())
		}
	}
}
