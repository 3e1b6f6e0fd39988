package main

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

func expect(t *testing.T, changes []change, want ...string) {
	t.Helper()
	var got []string
	for _, c := range changes {
		got = append(got, c.String())
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("changes (-want +got):\n%s", diff)
	}
}

// withoutSteps returns the changes that an upgrade section does not cover.
func withoutSteps(changes []change, section string, released []command) []change {
	documented := upgradeSteps("## Unreleased\n\n### Upgrade from v1.0.0\n\n"+section, "v1.0.0", released)
	return slices.DeleteFunc(slices.Clone(changes), documented.cover)
}

func TestOnlyTheUpgradeSectionHasSteps(t *testing.T) {
	const changelog = "## v2.0.0\n\n`--intro`\n\n### Upgrade from v1.0.0\n\n`--step`\n\n#### Nodes\n\n`--nested`\n\n" +
		"### Added\n\n`--added`\n\n## v1.0.0\n\n### Upgrade from v0.9.0\n\n`--older`\n"
	if diff := cmp.Diff(steps{"--step": true, "--nested": true}, upgradeSteps(changelog, "v1.0.0", nil)); diff != "" {
		t.Errorf("steps (-want +got):\n%s", diff)
	}
	if got := upgradeSteps(changelog, "v2.0.0", nil); len(got) > 0 {
		t.Errorf("a changelog without the section has the steps %v", got)
	}
}

func TestReportFailsForAChangeWithoutAStep(t *testing.T) {
	areas := []area{{"Flags", []change{{subject: "--a", problem: "removed"}}}, {"SDK", nil}}
	var out strings.Builder
	if report(&out, areas, steps{}) || !report(&out, areas, steps{"--a": true}) {
		t.Error("the result does not depend on the upgrade step")
	}
	const want = "FAIL  Flags\n        --a: removed\nok    SDK\nok    Flags\n        --a: removed (has an upgrade step)\nok    SDK\n"
	if out.String() != want {
		t.Errorf("the reports are\n%s\nwant\n%s", &out, want)
	}
}

func TestManualIsWhatUsersRead(t *testing.T) {
	pages := map[string]bool{
		"README.md": true, "docs/how-to/a.md": true, "sdk/README.md": true, "sdk/examples/python/main.py": true,
		"CHANGELOG.md": false, "docs/contributing/a.md": false, "sdk/client.go": false,
	}
	tree := fstest.MapFS{}
	for name := range pages {
		tree[name] = &fstest.MapFile{Data: []byte("in " + name)}
	}
	shown, err := readManual(tree)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range pages {
		if shown.shows("in "+name) != want {
			t.Errorf("%s is in the manual: %t, want %t", name, !want, want)
		}
	}
}
