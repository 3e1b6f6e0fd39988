package version_test

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestVersionScriptAlwaysPrintsAVersion(t *testing.T) {
	script, err := filepath.Abs("../../scripts/version")
	if err != nil {
		t.Fatal(err)
	}
	const commit = "git init -q && git config user.name test && git config user.email test@example.com && git add . && git commit -qm test"
	const untagged = `v1\.2\.3\+20260102030405\.[0-9a-f]{8}`
	for setup, want := range map[string]string{
		"true":                             `v1\.2\.3`,
		commit:                             untagged,
		commit + " && git tag experiment":  untagged,
		commit + " && git tag v1.2.3-rc.1": `v1\.2\.3-rc\.1`,
		"mkdir .git":                       `v1\.2\.3\+0\.unknown`,
		commit + " && git tag -am x v1.2.3-rc.1 && git tag v1.2.3": `v1\.2\.3`,
		commit + " && git tag v1.2.3 && echo >>CHANGELOG.md":       untagged + `\.dirty`,
	} {
		cmd := exec.CommandContext(t.Context(), "bash", "-ec", `mkdir scripts; cp "$0" scripts
printf '## Unreleased\n## v1.2.3\n## v1.0.0\n' >CHANGELOG.md; `+setup+"; scripts/version", script)
		cmd.Dir = t.TempDir()
		cmd.Env = append(cmd.Environ(), "GIT_CEILING_DIRECTORIES="+filepath.Dir(cmd.Dir), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_COMMITTER_DATE=2026-01-02T04:04:05+01:00")
		out, err := cmd.CombinedOutput()
		if got := strings.TrimSpace(string(out)); err != nil || !regexp.MustCompile("^"+want+"$").MatchString(got) {
			t.Errorf("after %s: the version is %q (%v), want %s", setup, got, err, want)
		}
	}
}
