package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// complete requests completions as a shell does.
func complete(t *testing.T, args ...string) (names, complaints string) {
	t.Helper()
	var out, errs bytes.Buffer
	if code := Main(Command(), append([]string{cobra.ShellCompNoDescRequestCmd}, args...), &out, &errs); code != exitOK {
		t.Errorf("%q: exit code %d", args, code)
	}
	return out.String(), errs.String()
}

func TestCompletion(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "cluster.json"), []byte(`{"members": [{"name": "server1"}, {"name": "node1"}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	config := filepath.Join(dir, "config")
	if err := os.WriteFile(config, []byte("apiVersion: v1\nkind: Config\ncontexts: [{name: home, context: {}}, {name: work, context: {}}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"member --kubeconfig " + config + " --context |": "home work :4",
		"dev kill --data-dir " + dir + " |":              "server1 node1 :4",
		"dev kill --data-dir " + dir + " node1 |":        ":4",
		"member -o |":         "table json yaml :4",
		"start --log-level |": "debug info warn error :4",
		"start --config |":    ":0", // files
		"image load |":        ":0",
		"start --data-dir |":  ":16", // directories
		"start --name |":      ":4",  // nothing
		"start |":             ":4",
		"member remove --kubeconfig " + dir + "/none |":               ":4", // no cluster
		"explain pod --kubeconfig " + config + " --context nowhere |": ":4",
	} {
		got, _ := complete(t, strings.Split(strings.ReplaceAll(line, "|", ""), " ")...)
		got = strings.Join(strings.Fields(got), " ")
		if got != want {
			t.Errorf("muster %s: %q, want %q", line, got, want)
		}
	}
}

// A renamed command would silently lose its completions.
func TestCompletedCommandsExist(t *testing.T) {
	for path := range argumentNames {
		c, _, err := Command().Find(strings.Fields(path)[1:])
		if err != nil || c.CommandPath() != path {
			t.Errorf("there is no `%s`: %v", path, err)
		}
	}
}
