package render

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/musterhq/muster/internal/model/gitstatus"
)

// Discover returns the sorted directories that match the source's paths, and the paths that match none. It fails if
// the targets would not fit in the status.
func (r Repository) Discover() (targets, unmatched []string, err error) {
	if len(r.Settings.Paths) == 0 {
		return []string{"."}, nil, nil
	}
	for _, pattern := range r.Settings.Paths {
		matches := r.glob(".", strings.Split(path.Clean(pattern), "/"))
		if len(matches) == 0 {
			unmatched = append(unmatched, pattern)
		}
		targets = append(targets, matches...)
	}
	slices.Sort(targets)
	targets = slices.Compact(targets)
	if len(targets) > gitstatus.MaxTargets {
		return nil, nil, fmt.Errorf("%d directories match, and the limit is %d: divide them among several sources", len(targets), gitstatus.MaxTargets)
	}
	for _, target := range targets {
		if len(target) > gitstatus.MaxPathLength || !utf8.ValidString(target) || strings.ContainsFunc(target, unicode.IsControl) {
			return nil, nil, fmt.Errorf("rename directory %q: a target's path must be printable, and have at most %d bytes", target, gitstatus.MaxPathLength)
		}
	}
	return targets, unmatched, nil
}

// glob matches hidden directories only explicitly, as a shell does. A directory that cannot be read, such as a
// submodule, ends the search and becomes a target, so that its error is reported.
func (r Repository) glob(dir string, pattern []string) []string {
	if len(pattern) == 0 || pattern[0] == "." || r.Check(r.absolute(dir)) != nil {
		return []string{dir}
	}
	entries, err := os.ReadDir(r.absolute(dir))
	if err != nil {
		return []string{dir}
	}
	var matches []string
	for _, entry := range entries {
		name := path.Join(dir, entry.Name())
		matched, _ := path.Match(pattern[0], entry.Name()) // The settings have been validated.
		visible := !isHidden(entry.Name()) || isHidden(pattern[0])
		if matched && visible && r.mayBeDirectory(r.absolute(name), entry) {
			matches = append(matches, r.glob(name, pattern[1:])...)
		}
	}
	return matches
}

// mayBeDirectory is also true for a symlink that leaves the repository.
func (r Repository) mayBeDirectory(name string, entry fs.DirEntry) bool {
	if entry.IsDir() {
		return true
	}
	if err := r.Check(name); err != nil {
		return isBadLink(err)
	}
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

func isHidden(name string) bool { return strings.HasPrefix(name, ".") }
