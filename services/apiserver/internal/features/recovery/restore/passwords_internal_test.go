package restore

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
)

func TestPasswordsAreOnlyInTablesThatUnencryptedSnapshotsOmit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		password := []byte(backup.AllVolumes(w.view())[0].Password)
		w.restoreCluster(false)
		for e := range w.view().All() {
			if table := e.Key.Resource; bytes.Contains(e.Value(), password) && table != cluster.RestorePasswordsTable && table != cluster.VolumeBackupsTable {
				t.Errorf("%s has the password", table)
			}
		}
		w.run()
		if len(w.filled) != 1 || w.view().Count(cluster.RestorePasswordsTable, "") > 0 {
			t.Errorf("filled %v, or a password remains", w.filled)
		}
	})
}
