package harness

import (
	"context"
	"path/filepath"
	"strings"
)

// The commits of Muster's releases.
const (
	FirstRelease  = "4b3ab64"
	SecondRelease = "324d21b"
	ThirdRelease  = "ad4ce6d8"
	FourthRelease = "b4af3f16"

	LatestRelease = FourthRelease
)

// Released returns the path of a release's binary, and builds it from the Git history if necessary.
func Released(ctx context.Context, commit string) (string, error) {
	out, err := Output(ctx, filepath.Join(Root(), "scripts", "released"), commit)
	return strings.TrimSpace(out), err
}
