package machine

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/version"
)

// maxReleases limits the remembered locations.
const maxReleases = 8

// knownReleases returns the file with the locations of the release files that earlier commands used, and those
// locations, the latest first.
func knownReleases() (file string, locations []string) {
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", nil
	}
	file = filepath.Join(dir, "muster", "releases")
	content, _ := os.ReadFile(file) // There may be no file yet.
	return file, strings.FieldsFunc(string(content), func(c rune) bool { return c == '\n' })
}

// RememberRelease lets later commands find release files without --from. location is a URL, a directory, or a file in
// that directory.
func RememberRelease(location string) {
	if info, err := os.Stat(location); err == nil {
		if !info.IsDir() {
			location = filepath.Dir(location)
		}
		location, _ = filepath.Abs(location) // An empty line is ignored.
	}
	file, known := knownReleases()
	known = slices.Insert(slices.DeleteFunc(known, func(other string) bool { return other == location }), 0, location)
	// Without the file, the user gives --from again.
	_ = os.MkdirAll(filepath.Dir(file), 0o700)
	_ = os.WriteFile(file, []byte(strings.Join(known[:min(len(known), maxReleases)], "\n")), 0o600)
}

// findRelease opens the release files of a version: those that an earlier command used, or else the published files.
func findRelease(ctx context.Context, wanted string) (*release, error) {
	_, known := knownReleases()
	for _, location := range known {
		found, err := openRelease(ctx, location)
		if err == nil && found.hasVersion(wanted) {
			return found, nil
		}
	}
	return openRelease(ctx, strings.ReplaceAll(ReleaseURL, version.Version, wanted))
}

func (r *release) hasVersion(wanted string) bool {
	_, found, err := r.find(facts{pattern: ".*"})
	return err == nil && found == wanted
}
