package daemonconfig_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/runtime/containerd/daemonconfig"
)

func TestDecode(t *testing.T) {
	type files = map[string]string
	const table = "[plugins.old.values]\n"
	for name, tc := range map[string]struct {
		files files
		// want is the decoded table, or a part of the error.
		want string
	}{
		"the file may be missing":   {nil, "map[]"},
		"other plugins are ignored": {files{"config.toml": "[plugins.other.values]\na = 1"}, "map[]"},
		"all names of a plugin":     {files{"config.toml": table + "a = 1\n[plugins.new.values]\nb = 2"}, "map[a:1 b:2]"},
		"imports override single keys": {files{
			"config.toml": "imports = ['*.conf']\n" + table + "a = 1\nb = 1\nc = 1",
			"1.conf":      table + "b = 2\nc = 2",
			"2.conf":      table + "c = 3",
		}, "map[a:1 b:2 c:3]"},
		"a cycle ends": {files{
			"config.toml": "imports = ['./1.conf']\n" + table + "a = 1",
			"1.conf":      "imports = ['config.toml']\n" + table + "a = 2",
		}, "map[a:2]"},
		"a pattern may match nothing": {files{"config.toml": "imports = ['conf.d/*']"}, "map[]"},
		"a named import must exist":   {files{"config.toml": "imports = ['1.conf']"}, "1.conf: no such file"},
		"a syntax error has its line": {files{"config.toml": "imports = ['1.conf']", "1.conf": table + "a = = 1"}, "1.conf:2: "},
		"a value has the wrong type":  {files{"config.toml": table + "a = 'one'"}, "read the CRI plugin's settings"},
		"a file is too large":         {files{"config.toml": strings.Repeat("#", 1<<20+1)}, "is larger than"},
	} {
		dir := t.TempDir()
		for file, text := range tc.files {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var settings struct {
			Values map[string]int `toml:"values"`
		}
		_, err := daemonconfig.Decode(filepath.Join(dir, "config.toml"), []string{"old", "new"}, &settings)
		got := fmt.Sprint(settings.Values)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}
