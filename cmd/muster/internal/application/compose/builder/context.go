package builder

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"

	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
)

// checkInputs returns an error if a build could copy a recovery key into its image.
func (t Tool) checkInputs(p *types.Project, b *types.BuildConfig) error {
	for _, secret := range b.Secrets {
		path := p.Secrets[secret.Source].File
		info, err := os.Stat(path)
		if err == nil && recoverykey.IsFile(path, info) {
			return &recoverykey.Error{Path: path}
		}
	}
	for _, dir := range slices.Sorted(maps.Values(b.AdditionalContexts)) {
		if err := checkContext(dir, t.ignoreFiles(dir+string(filepath.Separator))); err != nil {
			return err
		}
	}
	return checkContext(b.Context, t.ignoreFiles(b.Context+string(filepath.Separator), dockerfile(b)))
}

// ignoreFiles returns the patterns of each ignore file whose path begins with one of the prefixes.
func (t Tool) ignoreFiles(prefixes ...string) (files []*patternmatcher.PatternMatcher) {
	suffixes := []string{".dockerignore"}
	if t != Docker {
		suffixes = append(suffixes, ".containerignore")
	}
	for _, prefix := range prefixes {
		for _, suffix := range suffixes {
			file, err := os.Open(prefix + suffix)
			if err != nil {
				continue
			}
			patterns, _ := ignorefile.ReadAll(file) // An unreadable file ignores nothing.
			_ = file.Close()
			matcher, err := patternmatcher.New(patterns)
			if err == nil { // The tool reports an invalid pattern.
				files = append(files, matcher)
			}
		}
	}
	return files
}

// checkContext skips a path only if all ignore files exclude it, because their precedence depends on the tool's version.
func checkContext(dir string, ignoreFiles []*patternmatcher.PatternMatcher) error {
	root, err := filepath.EvalSymlinks(dir)
	if err != nil || !filepath.IsAbs(dir) { // It is a URL or an image, or the tool reports it.
		return nil
	}
	hasExceptions := slices.ContainsFunc(ignoreFiles, (*patternmatcher.PatternMatcher).Exclusions)
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == root { // The tool cannot read it either.
			return nil
		}
		name, _ := filepath.Rel(root, path) // The path is below root.
		includes := func(m *patternmatcher.PatternMatcher) bool {
			excluded, _ := m.MatchesOrParentMatches(name)
			return !excluded
		}
		if len(ignoreFiles) > 0 && !slices.ContainsFunc(ignoreFiles, includes) {
			if entry.IsDir() && !hasExceptions {
				return fs.SkipDir
			}
			return nil
		}
		info, err := entry.Info()
		if err == nil && recoverykey.IsFile(path, info) {
			return &recoverykey.Error{Path: path}
		}
		return nil
	})
}
