package cli

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// listedCommands returns the commands below c that the help lists.
func listedCommands(c *cobra.Command) (all []*cobra.Command) {
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			all = append(append(all, sub), listedCommands(sub)...)
		}
	}
	return all
}

func TestCommandNames(t *testing.T) {
	for _, c := range listedCommands(Command()) {
		name, path := c.Name(), c.CommandPath()
		isDockersName := path == "muster compose ls" || path == "muster compose rm"
		hasOtherVerb := slices.Contains([]string{"ls", "rm", "get", "show", "delete"}, name) && !isDockersName
		if hasOtherVerb || (len(c.Aliases) > 0 && c.Parent().Name() != "explain") {
			t.Errorf("%s: use the verbs list, status and remove", path)
		}
		// "alerts" names a feature: its commands add and remove receivers, not an alert. The commands of "settings" change
		// several keys together.
		if c.HasSubCommands() && strings.HasSuffix(name, "s") && !strings.HasSuffix(name, "ss") && name != "alerts" && name != "settings" {
			t.Errorf("%s: use a singular noun", path)
		}
		if strings.Contains(strings.ToLower(name+c.Short), "rotate") && !strings.HasPrefix(path, "muster rotate") {
			t.Errorf("%s: move it to muster rotate", path)
		}
		if name == "list" && find(c.Parent(), "ls").Short != c.Short {
			t.Errorf("%s does not run as ls", path)
		}
	}
}

func TestCommandsThatListHaveJSONOutput(t *testing.T) {
	lists := regexp.MustCompile(`^(List|Show|Search|Check|Verify) `)
	for _, c := range listedCommands(Command()) {
		isGroup := c.HasSubCommands() && !c.HasAvailableLocalFlags()
		if isGroup || (!lists.MatchString(c.Short) && c.Name() != "list" && c.Name() != "status") {
			continue
		}
		if f := c.Flags().ShorthandLookup("o"); f == nil || !strings.Contains(f.Usage, "json") {
			t.Errorf("%s has no -o json", c.CommandPath())
		}
	}
}

func TestCommandsThatDestroyHaveYes(t *testing.T) {
	destroys := regexp.MustCompile(`(?i)\b(remove|delete|revoke|erase|drop|dropping|replace|revert)\b`)
	for _, c := range listedCommands(Command()) {
		if !c.HasSubCommands() && destroys.MatchString(c.Name()+" "+c.Short) && c.Flags().Lookup("yes") == nil {
			t.Errorf("%s has no --yes: use cmdline.ConfirmFlags", c.CommandPath())
		}
	}
}

func TestHelpPointsToNextTroubleshootingCommand(t *testing.T) {
	for name, next := range map[string]string{"status": "health", "health": "doctor", "doctor": "explain", "explain": "status"} {
		if !strings.Contains(find(Command(), name).Long, "`muster "+next+"`") {
			t.Errorf("the help of %s does not mention %s", name, next)
		}
	}
}

func TestLsBehavesLikeList(t *testing.T) {
	t.Setenv("KUBECONFIG", "/none")
	output := func(line string) string {
		var out bytes.Buffer
		Main(Command(), strings.Fields(line), &out, &out)
		return out.String()
	}
	for _, flag := range []string{"--help", "--kubeconfig /other"} {
		got := output("member ls " + flag)
		want := output("member list " + flag)
		if got != want {
			t.Errorf("muster member ls %s:\n%s\nwant:\n%s", flag, got, want)
		}
	}
}
