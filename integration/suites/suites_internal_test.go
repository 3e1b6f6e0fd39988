package suites

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../.."

func load(t *testing.T) []Suite {
	t.Helper()
	all, err := Load(root)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// shell returns the words that a script prints.
func shell(t *testing.T, script string) []string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "-ec", script)
	cmd.Dir = root
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", script, err)
	}
	return strings.Fields(string(out))
}

func TestEntriesAreComplete(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range load(t) {
		if seen[s.Name] {
			t.Errorf("two suites have the name %s", s.Name)
		}
		seen[s.Name] = true
		if s.About == "" || s.Minutes <= 0 {
			t.Errorf("%s needs the fields about and minutes", s.Name)
		}
		if len(s.Sets) > 0 && (!slices.Equal(s.Sets, []string{Release}) || s.Report == "none") {
			t.Errorf("%s: the only set is %s, and its suites need a report", s.Name, Release)
		}
	}
}

func TestReleaseSetTakesAtMostTwoHours(t *testing.T) {
	minutes := 0
	for _, s := range load(t) {
		if slices.Contains(s.Sets, Release) {
			minutes += s.Minutes
		}
	}
	if minutes == 0 || minutes > 120 {
		t.Errorf("the set %s takes %d minutes, want 1 to 120", Release, minutes)
	}
}

var testFunction = regexp.MustCompile(`(?m)^func (Test\w+)\(\w+ \*testing\.T\)`)

func TestEveryLongTestIsInOneSuite(t *testing.T) {
	// chaos and soak repeat tests of other suites for a longer time.
	all := slices.DeleteFunc(load(t), func(s Suite) bool {
		return s.Test == nil || !strings.Contains(s.Test.Tags, "long") || s.Test.Bench != "" || s.Name == "chaos" || s.Name == "soak"
	})
	// CI runs this target of the Makefile.
	all = append(all, Suite{Name: "test-grpc-examples", Test: &Test{Packages: "integration/thirdparty/grpcexamples", Tags: "long"}})
	directories := map[string][]string{}
	for _, s := range all {
		directories[s.Name] = shell(t, "ls -d "+s.Test.Packages)
	}
	for _, file := range shell(t, `grep -rlE --include='*_test.go' '^//go:build (.* )?long\b' agent cmd integration internal sdk services`) {
		source, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range testFunction.FindAllStringSubmatch(string(source), -1) {
			var owners []string
			for _, s := range all {
				if s.Test.covers(directories[s.Name], file) && s.Test.selects(match[1]) {
					owners = append(owners, s.Name)
				}
			}
			if len(owners) != 1 {
				t.Errorf("%s in %s runs in the suites %q; put it in one suite of integration/suites.yaml", match[1], file, owners)
			}
		}
	}
}

func (t Test) covers(directories []string, file string) bool {
	if !t.onlyLong() {
		return slices.Contains(directories, filepath.Dir(file))
	}
	return slices.ContainsFunc(directories, func(dir string) bool { return strings.HasPrefix(file, dir+"/") })
}

func (t Test) selects(name string) bool {
	if t.Skip != "" && regexp.MustCompile(t.Skip).MatchString(name) {
		return false
	}
	top, _, _ := strings.Cut(t.Run, "/")
	return regexp.MustCompile(top).MatchString(name)
}
