package scripts_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// createOrigin creates the repository "origin", whose only listed package is "listed", and a clone of it.
const createOrigin = `
git init -q -b main origin
cd origin
mkdir -p scripts/check
cp ../unit-packages scripts
cp ../changed-files scripts/check
echo ./listed >scripts/quick-tests.txt
echo 'module github.com/musterhq/muster' >go.mod
for package in listed a a/inner b integration/sim services tagged nested; do
	mkdir -p $package/testdata $package/static
	echo 'package p' | tee $package/p.go $package/p_test.go $package/testdata/input.go $package/static/page $package/DESIGN.md
done
printf '//go:build root\n\npackage p\n' >tagged/p_test.go
echo 'module nested' >nested/go.mod
git add .
git commit -m first
git commit --allow-empty -m second
git clone . ../clone
`

// functions are available in each script.
const functions = `
edit() { for file; do echo '// edited' >>"$file"; done; }
commit() { edit "$@"; git commit -qam edit; }
`

func TestUnitPackagesAddsTheChangedPackages(t *testing.T) {
	template := t.TempDir()
	for _, name := range []string{"unit-packages", "check/changed-files"} {
		script, err := os.ReadFile(filepath.Join("../../scripts", name))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(template, filepath.Base(name)), script, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	shell(t, template, createOrigin)

	const shallow = `git clone -q --depth 1 "file://$PWD/../origin" ../shallow; cd ../shallow; `
	for _, c := range []struct{ name, change, added, report string }{
		{"fresh clone", "", "", ""},
		{"unstaged and staged", "edit a/inner/p.go b/p.go; git add b", "a/inner b", "Added b: p.go has an uncommitted change"},
		{"untracked", "cp -r b new; edit 'a/testdata/é x'", "a new", "Added a: testdata/é x has"},
		{"deleted and embedded", "rm -r a/testdata; edit b/static/page", "a b", ""},
		{"renamed", "git mv a/static/page b/static/moved", "a b", ""},
		{"nothing to add", "rm -r b a/inner/*.go; edit listed/p.go tagged/p.go nested/p.go nested/static/page a/DESIGN.md notes", "", ""},
		{"unpushed on main", "commit a/p.go", "a", "Added a: p.go changed on this branch"},
		{"pushed branch", "git switch -qc topic; commit a/p.go; git push -qu origin topic", "a", ""},
		{"main has advanced", "git switch -qc topic; commit a/p.go; (cd ../origin; commit b/p.go); git fetch -q", "a", ""},
		{"detached without a remote", "git remote remove origin; git switch -q --detach; commit a/p.go", "a", ""},
		{"shallow", shallow + "commit a/p.go", "a", ""},
		{"no merge base", "git switch -q --orphan other; git checkout main .; commit a/p.go; edit b/p.go", "b", "Only uncommitted"},
		{"archive in another repository", "mv .git ..; edit a/p.go", "", "not detected"},
		{"turned off", "edit a/p.go; export CHANGED=no", "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			shell(t, dir, `cp -r "$1"/* .; git -C clone remote set-url origin "$PWD/origin"`, template)
			out := shell(t, filepath.Join(dir, "clone"), c.change+`
				scripts/unit-packages quick 2>"$1/report"; echo ---; cat "$1/report"; echo ---
				scripts/unit-packages slow; echo ---
				go list -f '{{if .TestGoFiles}}{{.ImportPath}}{{end}}' ./...`, dir)
			parts := strings.Split(strings.ReplaceAll(out, "github.com/musterhq/muster/", ""), "---\n")
			quick, report, slow, all := strings.Fields(parts[0]), parts[1], strings.Fields(parts[2]), strings.Fields(parts[3])

			added := strings.Fields(c.added)
			want := strings.Fields(c.added + " listed")
			if !slices.Equal(quick, want) {
				t.Errorf("the quick packages are %q, want %q", quick, want)
			}
			if !strings.Contains(report, c.report) || strings.Count(report, "Added ") != len(added) {
				t.Errorf("the report is %q, want %d additions and %q", report, len(added), c.report)
			}
			both := slices.Concat(quick, slow)
			slices.Sort(both)
			slices.Sort(all)
			if !slices.Equal(both, all) {
				t.Errorf("quick and slow are together %q, want %q", both, all)
			}
		})
	}
}

// shell runs a script without the user's Git settings, and returns its standard output.
func shell(t *testing.T, dir, script string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", append([]string{"-ec", functions + script, "test"}, args...)...)
	cmd.Dir = dir
	// In a Git hook, GIT_DIR would direct the commits to the real repository.
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "GIT_") })
	cmd.Env = append(cmd.Env, "CHANGED=", "GOFLAGS=", "GOWORK=off", "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1",
		"GIT_AUTHOR_NAME=test", "GIT_COMMITTER_NAME=test", "EMAIL=test@example.com")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, &stderr)
	}
	return string(out)
}
