package harness

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Release is a released version of Muster.
type Release struct {
	// Version is the release's name, such as v0.2.0.
	Version string
	// Commit is also the version that the binary of [Released] reports.
	Commit string
	// Level is the highest feature level that the release supports.
	Level int
}

// Releases returns the releases in scripts/releases.txt, oldest first. It panics if that file is invalid.
func Releases() []Release {
	text, err := os.ReadFile(filepath.Join(Root(), "scripts", "releases.txt"))
	if err != nil {
		panic(err)
	}
	var releases []Release
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "v") {
			continue
		}
		var r Release
		if _, err := fmt.Sscan(line, &r.Version, &r.Commit, &r.Level); err != nil {
			panic(fmt.Errorf("parse %q in scripts/releases.txt: %w", line, err))
		}
		releases = append(releases, r)
	}
	return releases
}

// LatestRelease returns the release that precedes the version under test.
func LatestRelease() Release {
	releases := Releases()
	return releases[len(releases)-1]
}

// ReleaseCommit returns the commit of a version, such as v0.2.0. It panics if there is no such release.
func ReleaseCommit(version string) string {
	for _, r := range Releases() {
		if r.Version == version {
			return r.Commit
		}
	}
	panic("scripts/releases.txt lacks " + version)
}

// Released returns the path of a release's binary, and builds it from the Git history if necessary.
func Released(ctx context.Context, commit string) (string, error) {
	out, err := Output(ctx, filepath.Join(Root(), "scripts", "released"), commit)
	return strings.TrimSpace(out), err
}
