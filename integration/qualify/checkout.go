package qualify

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/musterhq/muster/integration/framework/harness"
)

// Checkout is the top directory of a Git working tree.
type Checkout string

func (c Checkout) path(parts ...string) string {
	return filepath.Join(string(c), filepath.Join(parts...))
}

// gitOnSources runs a Git command on all files except those that report the results. You can thus commit the results
// without outdating them.
func (c Checkout) gitOnSources(ctx context.Context, args ...string) (string, error) {
	args = slices.Concat([]string{"-C", string(c)}, args, []string{"--", "."})
	for _, file := range append([]string{recordDir, chartFile, "CHANGELOG.md"}, pages...) {
		args = append(args, ":!"+file)
	}
	out, err := harness.Output(ctx, "git", args...)
	return strings.TrimSpace(out), err
}

// candidate returns the last commit that changed the sources. It fails if the sources have uncommitted changes.
func (c Checkout) candidate(ctx context.Context) (string, error) {
	changes, err := c.gitOnSources(ctx, "status", "--porcelain", "--untracked-files=normal")
	if err != nil {
		return "", err
	}
	if changes != "" {
		return "", fmt.Errorf("results describe a commit, so commit or stash these changes:\n%s", changes)
	}
	return c.gitOnSources(ctx, "log", "-1", "--no-show-signature", "--format=%H")
}

// commitsAfter returns the commits after a release, whose results count for the next release. Without a release, it returns none.
func (c Checkout) commitsAfter(ctx context.Context, release string) ([]string, error) {
	if release == "" {
		return nil, nil
	}
	out, err := harness.Output(ctx, "git", "-C", string(c), "rev-list", release+"..HEAD")
	if err != nil {
		return nil, fmt.Errorf("list the commits since the latest release (in a shallow clone, run git fetch --unshallow): %w", err)
	}
	return strings.Fields(out), nil
}
