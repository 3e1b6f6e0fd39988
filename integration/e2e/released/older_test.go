//go:build long

package released_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// firstRecordedLevel is the lowest feature level that has a cluster.tar.gz.
const firstRecordedLevel = 4

// TestOlderClustersOpen is TestReleasedClusterOpens for the releases before the previous release.
func TestOlderClustersOpen(t *testing.T) {
	for _, r := range harness.Releases() {
		if r.Level < firstRecordedLevel || r.Level == harness.LatestRelease().Level {
			continue
		}
		t.Run(r.Version, func(t *testing.T) {
			t.Parallel()
			checkClusterOpens(t, r)
		})
	}
}
