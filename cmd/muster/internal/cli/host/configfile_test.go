package host

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// configured runs a command with flags of every type that the real ones have.
func configured(t *testing.T, content string, args ...string) (*cobra.Command, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "muster.yaml")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	c := &cobra.Command{Use: "run", SilenceErrors: true, SilenceUsage: true, RunE: func(*cobra.Command, []string) error { return nil }}
	c.Flags().String("name", "host", "")
	c.Flags().Bool("non-voter", false, "")
	c.Flags().Duration("remove-dead-after", time.Minute, "")
	c.Flags().StringSlice("mirror", []string{"https://default"}, "")
	addRegisterFlags(c, new(node.Config))
	addChoiceFlags(c, new(clusternetwork.Choice))
	new(joinFlags).add(c)
	addConfigFile(c)
	c.SetArgs(append([]string{"--config", path}, args...))
	return c, c.Execute()
}

func TestConfigFile(t *testing.T) {
	c, err := configured(t, `# Windows' line ends do no harm.`+"\r\n"+`name: 007
non-voter: true
remove-dead-after: 1h
mirror: [https://a, "https://b/x,y"]
node-labels:
  zone: "1"
  disk: ssd
join-file: /from/file
`, "--remove-dead-after", "2h", "--join", "token")
	if err != nil {
		t.Fatal(err)
	}
	f := c.Flags()
	name, _ := f.GetString("name")
	nonVoter, _ := f.GetBool("non-voter")
	after, _ := f.GetDuration("remove-dead-after")
	if name != "007" || !nonVoter || after != 2*time.Hour {
		t.Errorf("name %q, non-voter %v, remove-dead-after %v", name, nonVoter, after)
	}
	if mirrors, _ := f.GetStringSlice("mirror"); !slices.Equal(mirrors, []string{"https://a", "https://b/x,y"}) {
		t.Errorf("mirror %q", mirrors)
	}
	if labels, _ := f.GetStringToString("node-labels"); !maps.Equal(labels, map[string]string{"zone": "1", "disk": "ssd"}) {
		t.Errorf("node-labels %v", labels)
	}
	if f.Changed("join-file") {
		t.Error("the command line did not override the file's token")
	}
}

// Labels can be written as on the command line, and as K3s has them.
func TestConfigFileLabels(t *testing.T) {
	for _, content := range []string{"node-labels: zone=a,disk=ssd", "node-labels:\n- zone=a\n- disk=ssd", "node-labels: {zone: a, disk: ssd}"} {
		c, err := configured(t, content)
		if labels, _ := c.Flags().GetStringToString("node-labels"); err != nil || !maps.Equal(labels, map[string]string{"zone": "a", "disk": "ssd"}) {
			t.Errorf("%q: %v, %v", content, labels, err)
		}
	}
}

func TestConfigFileTaints(t *testing.T) {
	want := "gpu=yes:NoSchedule,spot:NoExecute"
	for _, content := range []string{"register-with-taints: " + want, "register-with-taints: ['gpu=yes:NoSchedule', 'spot:NoExecute']"} {
		if c, err := configured(t, content); err != nil || c.Flag("register-with-taints").Value.String() != want {
			t.Errorf("%q: %s, %v", content, c.Flag("register-with-taints").Value, err)
		}
	}
}

// Dual-stack CIDRs are a list or one comma-separated value, as on the command line.
func TestConfigFileDualStackCIDRs(t *testing.T) {
	want := "10.244.0.0/16,fd00:10:244::/56"
	for _, content := range []string{"pod-cidr: " + want, "pod-cidr: [10.244.0.0/16, 'fd00:10:244::/56']", "pod-cidr:\n- 10.244.0.0/16\n- fd00:10:244::/56"} {
		if c, err := configured(t, content); err != nil || c.Flag("pod-cidr").Value.String() != want {
			t.Errorf("%q: %s, %v", content, c.Flag("pod-cidr").Value, err)
		}
	}
	if _, err := configured(t, "pod-cidr: [[a]]"); err == nil || !strings.Contains(err.Error(), "line 1 is not a single value") {
		t.Errorf("a list in a list: %v", err)
	}
}

// Notepad writes a byte order mark, and some Windows editors write UTF-16.
func TestConfigFileSavedOnWindows(t *testing.T) {
	text := "name: a\r\nnon-voter: true\r\njoin: old\r\njoin: new\r\n"
	wide := "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
	for _, content := range []string{"\ufeff" + text, wide} {
		c, err := configured(t, content)
		if err != nil {
			t.Errorf("%q: %v", content, err)
			continue
		}
		// The manual appends tokens to the file, so the last one applies.
		if name, token := c.Flag("name").Value.String(), c.Flag("join").Value.String(); name != "a" || token != "new" {
			t.Errorf("%q: name %q, join %q", content, name, token)
		}
	}
}

func TestConfigFileErrors(t *testing.T) {
	for content, want := range map[string]string{
		"\nnme: x":                   "muster.yaml:2: unknown key nme for `run`; did you mean `name`?",
		"config: x":                  "muster.yaml:1: unknown key config for `run`",
		"name: a\nname: b":           "muster.yaml:2: name is already set on line 1: remove one of the two",
		"join: muster1.ab\ncd\n":     "on one line",
		"join:muster1.ab\nname: a":   "a space after the colon",
		"name: ajoin: muster1.ab":    "one key per line",
		"name: a\n  mirror: b":       "one key per line",
		"  name: a\nmirror: b":       "do not indent top-level keys",
		"name: @a":                   "in quotes",
		"name:":                      "muster.yaml:1: name: has no value",
		"name: [a, b]":               "takes a single value",
		"mirror: {a: b}":             "takes a value, or a list of values",
		"non-voter: perhaps":         `muster.yaml:1: invalid argument "perhaps"`,
		"mirror: [[a]]":              "line 1 is not a single value",
		"name=x":                     `expected "key: value"`,
		"name: a\n\tnon-voter: true": "line 2",
		"name: a\n---\nname: b":      "more than one YAML document",
	} {
		if _, err := configured(t, content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", content, err, want)
		}
	}
	for _, content := range []string{"", "# name: x\n", "---\n"} {
		if _, err := configured(t, content); err != nil {
			t.Errorf("%q: %v", content, err)
		}
	}
}

func TestRecoveryCommandsInheritFromTheService(t *testing.T) {
	path := filepath.Join(t.TempDir(), "muster.yaml")
	if err := os.WriteFile(path, []byte("name: first\njoin: old\nnode-labels: {zone: a}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{"": "first", "--name=other": "other", "--data-dir=/copy": ""} {
		c := &cobra.Command{Run: func(*cobra.Command, []string) {}}
		name := c.Flags().String("name", "", "")
		c.Flags().String("data-dir", "", "")
		inheritFromService(c, path, "name")
		c.SetArgs([]string{args})
		if err := c.Execute(); err != nil || *name != want {
			t.Errorf("%q: name %q (%v), want %q", args, *name, err, want)
		}
	}
}
