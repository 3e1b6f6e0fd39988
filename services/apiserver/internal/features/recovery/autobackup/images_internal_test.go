package autobackup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// busyRegistry gets an image during each of its first snapshots.
type busyRegistry struct{ pushes, snapshots uint64 }

func (r *busyRegistry) Hold() func()                { return func() { r.snapshots++ } }
func (r *busyRegistry) InUse(state.View) []string   { return []string{"sha256:needed"} }
func (r *busyRegistry) LastAdded(state.View) uint64 { return 1 + min(r.snapshots, r.pushes) }

func TestBackupsHaveOrKeepTheirImages(t *testing.T) {
	for name, test := range map[string]struct {
		withVolumes       bool
		pushes, snapshots uint64
	}{
		"only the state":  {},
		"no push":         {withVolumes: true, snapshots: 1},
		"a push":          {withVolumes: true, pushes: 1, snapshots: 2},
		"constant pushes": {withVolumes: true, pushes: 100, snapshots: 1 + maxImageRepeats},
	} {
		t.Run(name, func(t *testing.T) {
			inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
				registry := &busyRegistry{pushes: test.pushes}
				w.data.Registry = registry
				must(0, os.MkdirAll(filepath.Join(w.data.ImagesDir, "manifests", "sha256", "x"), 0o700))
				s, _ := w.start("s1", t.TempDir(), 0, test.withVolumes)
				w.now(s)
				var keeps bool
				for e := range w.store.View().List(cluster.BackupsTable, "") {
					keeps = keeps || strings.Contains(string(e.Value()), "sha256:needed")
				}
				if registry.snapshots != test.snapshots || keeps == test.withVolumes {
					t.Errorf("%d snapshots, and the record lists the images: %t", registry.snapshots, keeps)
				}
			})
		})
	}
}
