package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestUpgradeSources(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"release", "1.2.0"} {
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct{ args, from, checksums, want string }{
		{"1.2.0", "", "", `"1.2.0" [] <nil>`},
		{"v1.2.0", "file", "sum", `"1.2.0" [{file sum}] <nil>`},
		{"./1.2.0", "", "", `"" [{./1.2.0 }] <nil>`},
		{"release https://files.example/", "", "", `"" [{release } {https://files.example/ }] <nil>`},
		{"", "file", "", `"" [{file }] <nil>`},
		{"release", "", "one two", "one checksum for each file"},
		{"statsu", "", "", "did you mean `status`"},
		{"", "", "", "give the release's directory"},
	} {
		version, sources, err := upgradeSources(newUpgrade(), strings.Fields(test.args), strings.Fields(test.from), strings.Fields(test.checksums))
		if got := fmt.Sprintf("%q %v %v", version, sources, err); !strings.Contains(got, test.want) {
			t.Errorf("%q: got %s, want %s", test.args, got, test.want)
		}
	}
}
