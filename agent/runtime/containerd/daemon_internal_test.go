package containerd

import (
	"os"
	"path/filepath"
	"testing"
)

func TestAllowedOOMScoreAdj(t *testing.T) {
	const all, withoutSysResource = "000001ffffffffff", "000001fffeffffff"
	const initial = "         0          0 4294967295\n"
	for name, c := range map[string]struct {
		capabilities, uidMap string
		want                 int
	}{
		"root":                           {all, initial, -997},
		"kernel without user namespaces": {all, "", -997},
		"without CAP_SYS_RESOURCE":       {withoutSysResource, initial, 100},
		"in a user namespace":            {all, "         0     100000      65536\n", 100},
	} {
		dir := t.TempDir()
		for file, content := range map[string]string{
			"status": "CapEff:\t" + c.capabilities + "\n", "oom_score_adj": "100\n", "uid_map": c.uidMap,
			"limits": "Max processes  unlimited  unlimited  processes\nMax open files  1024  524288  files\n",
		} {
			if content == "" {
				continue
			}
			if err := os.WriteFile(filepath.Join(dir, file), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		d, err := readDaemon(dir)
		if d.hardLimits["nofile"] != 524288 {
			t.Errorf("%s: the hard limit on open files is %d", name, d.hardLimits["nofile"])
		}
		if got := d.allowedOOMScoreAdj(-997); err != nil || got != c.want {
			t.Errorf("%s: got %d, %v, want %d", name, got, err, c.want)
		}
	}
}
