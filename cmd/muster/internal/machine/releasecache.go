package machine

import (
	"context"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/musterhq/muster/internal/version"
)

// releaseRecord returns the file with the location of a version's release files, or "".
func releaseRecord(release string) string {
	dir, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "muster", "release-"+url.PathEscape(release))
}

// RememberRelease lets later commands find a version's release files without --from. location is a directory or a URL.
func RememberRelease(release, location string) {
	if !strings.Contains(location, "://") {
		location, _ = filepath.Abs(location) // An empty record is ignored.
	}
	record := releaseRecord(release)
	// Without the record, the user gives --from again.
	_ = os.MkdirAll(filepath.Dir(record), 0o700)
	_ = os.WriteFile(record, []byte(location), 0o600)
}

// findRelease opens the release files of a version: those that an earlier command used, or else the published files.
func findRelease(ctx context.Context, wanted string) (*release, error) {
	if location, _ := os.ReadFile(releaseRecord(wanted)); len(location) > 0 { // Usually there is no record.
		found, err := openRelease(ctx, string(location))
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
