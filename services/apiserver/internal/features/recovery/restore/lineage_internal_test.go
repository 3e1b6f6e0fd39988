package restore

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func TestSearchStaysInTheClustersLineage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir := newWorld(t), t.TempDir()
		w.config.ClusterID = "own"
		w.config.Keys = func(state.View) []backup.Key { return []backup.Key{"kept"} }
		w.config.Destinations = directory(dir)
		must(t, w.apply(w.ctx(), cluster.RestoredFrom(w.view(), "parent")))
		const sibling = "muster-20260102T000000Z-copy-s.age"
		for _, name := range []string{"muster-20260101T000000Z-own-s.age", sibling, "muster-20260103T000000Z-parent-s.age"} {
			must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
		}
		for want, r := range map[string]*volumev1.RestoreNamespaceRequest{
			"copy[] own[kept] parent[kept] ":                  {},
			"copy[other] own[kept other] parent[kept other] ": {Keys: []string{"kept", "other"}},
			"copy[kept] ": {Backup: sibling},
		} {
			files, err := w.backups(w.ctx(), r, patientList)
			must(t, err)
			got := ""
			for _, f := range files {
				name, _ := backup.ParseName(f.Name)
				got += fmt.Sprintf("%s%v ", name.Cluster, f.Keys)
			}
			if got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	})
}

// directory implements Destinations.
type directory string

func (d directory) Destination() storage.Storage {
	return &storage.Directory{Dir: string(d), Free: storage.Free}
}

func (directory) Former(string) []storage.Storage { return nil }
