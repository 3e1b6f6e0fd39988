package host

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"
)

// configureServer reads a configuration as `muster server` does, in the current directory, and returns the log.
func configureServer(t *testing.T, content string) (*cobra.Command, string, error) {
	t.Helper()
	if err := os.WriteFile("muster.yaml", []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	c := newServer()
	c.RunE = func(*cobra.Command, []string) error { return nil }
	c.SilenceErrors, c.SilenceUsage = true, true
	c.SetErr(&log)
	c.SetArgs([]string{"--config=muster.yaml", "--data-dir=data"})
	err := c.Execute()
	return c, log.String(), err
}

func TestConfigFileNormalizesValues(t *testing.T) {
	t.Chdir(t.TempDir())
	home := t.TempDir()
	t.Setenv("HOME", home)
	for content, want := range map[string]string{
		"backup-to: ~/b":                     "backup-to=" + home + "/b",
		"backup-to: $HOME/b":                 "backup-to=" + home + "/b",
		"backup–to:\u00a0“" + home + "”":     "backup-to=" + home,
		"disable: ingress, local-storage,":   "disable=[ingress,local-storage]",
		"tls-san: “a”, “b”":                  "tls-san=[a,b]",
		"tls-san: “a, b”":                    "tls-san=[a,b]",
		"tls-san:\n\u00a0\u00a0–\u00a0a":     "tls-san=[a]",
		"---\n---\nname: a\u200b\n---\n# no": "name=a",
		"backup-volumes: No":                 "backup-volumes=false",
		"backup-keep: 010":                   "backup-keep=10",
		"backup-every: 1 day 6 Hours":        "backup-every=30h0m0s",
		"backup-every: 1m 500ms":             "backup-every=1m0.5s",
	} {
		c, log, err := configureServer(t, content)
		name, _, _ := strings.Cut(want, "=")
		if got := name + "=" + c.Flag(name).Value.String(); got != want || log != "" || err != nil {
			t.Errorf("%q: %s, %v, %s", content, got, err, log)
		}
	}
	for content, want := range map[string]string{
		"backup-volumes: maybe": "use true or false",
		"overlay: gre":          "must be wireguard, vxlan or routes",
		"backup-keep: 1,000":    "use a whole number",
		"dashboard-port: 70000": "out of range",
		"backup-every: 6":       "use a duration such as",
		"backup-every: 1M":      "use a duration such as",
		"name: a–b":             "typographic dash",
		"backup-to: $UNSET_/b":  "UNSET_ is not set",
	} {
		if _, _, err := configureServer(t, "\n"+content); !strings.HasPrefix(fmt.Sprint(err), "muster.yaml:2: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", content, err)
		}
	}
}

// A member must start with a file that it has always started with, and must keep its data.
func TestMemberKeepsRunningWithAMisreadFile(t *testing.T) {
	t.Chdir(t.TempDir())
	err := errors.Join(os.MkdirAll("~/b", 0o700), os.Mkdir("data", 0o700),
		os.WriteFile(filepath.Join("data", "membership.json"), []byte("{}"), 0o600), os.WriteFile("policy", []byte("a: b\n---\nc: d"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	c, log, err := configureServer(t, "backup-to: ~/b\nmanifests-dir: $UNSET_/m\naudit-policy-file: policy")
	if got := c.Flag("backup-to").Value.String(); got != "~/b" || err != nil {
		t.Errorf("backups go to %s: %v", got, err)
	}
	for _, want := range []string{"muster.yaml:1: backup-to", "muster.yaml:2: manifests-dir", "policy:3: more than one"} {
		if !strings.Contains(log, want) {
			t.Errorf("the log lacks %q: %s", want, log)
		}
	}
}

func TestDataDirOfAServiceHasNoVariable(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("DISK", t.TempDir())
	for typed, want := range map[string]int{"$DISK/m": 1, "${HOME}/m": 0} {
		var r review
		r.path(configEntry{name: "data-dir", value: &yaml.Node{Value: typed}}, serviceDir)
		if len(r.mistakes) != want {
			t.Errorf("%s: %v", typed, r.mistakes)
		}
	}
}

func TestLaterErrorsNameTheLine(t *testing.T) {
	for key, value := range map[string]string{
		"log-format": "jason", "tunnel": "sometimes", "pod-mtu": "1", "eviction-hard": "memory", "kube-reserved": "gpu=1",
		"allowed-unsafe-sysctls": "vm.swappiness", "image-credential-provider-bin-dir": t.TempDir(),
	} {
		expectLine(t, newAgent(), key, value)
	}
	expectLine(t, newAgent(), "pod-mtu", "1400", "--cni-conf-dir", t.TempDir())
	expectLine(t, newServer(), "advertise-address", "server.example.com")
	expectLine(t, newServer(), "encryption-key-file", filepath.Join(t.TempDir(), "missing"))
	expectLine(t, newServer(), "join", "garbage", "--advertise-address", "127.0.0.1")
}

// expectLine runs a command with an invalid value on the second line of its configuration file.
func expectLine(t *testing.T, c *cobra.Command, key, value string, args ...string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "muster.yaml")
	if err := os.WriteFile(path, []byte("log-level: info\n"+key+": "+value+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.SilenceErrors, c.SilenceUsage = true, true
	c.SetArgs(append(args, "--config", path, "--data-dir", t.TempDir()))
	if err := c.Execute(); !strings.Contains(fmt.Sprint(err), key+" is set in "+path+":2") {
		t.Errorf("%s: %v", key, err)
	}
}
