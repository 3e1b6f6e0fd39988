package nodebackup_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/nodebackup"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/internal/restic/remote"
	"github.com/musterhq/muster/internal/restic/restictest"
)

func TestOneBackupAndOneRestoreAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		v, _ := n.volume(t, "data", 1, restictest.NewMemory())
		v.Snapshot = remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0].Snapshot.ID
		var backups, restores atomic.Int32
		take := func(started *atomic.Int32) error {
			started.Add(1)
			time.Sleep(10 * time.Second)
			return directory.ErrHasData
		}
		conn, _ := connect(t, nodebackup.New(nodebackup.Config{
			Local: n.local,
			Resume: func(context.Context, string, int64, func(context.Context, string) error) error {
				return take(&restores)
			},
			Capture: func(context.Context, []string, snapshot.Options) ([]snapshot.Tree, func(), error) {
				return nil, nil, take(&backups)
			},
		}))
		var transfers sync.WaitGroup
		defer transfers.Wait()
		for range 2 {
			transfers.Go(func() { remote.Backup(t.Context(), conn, []remote.Volume{v}, nil) })
			transfers.Go(func() { _ = remote.Restore(t.Context(), conn, v, 1<<20, nil) })
		}
		for _, want := range []int32{1, 2} {
			time.Sleep(6 * time.Second)
			if backups.Load() != want || restores.Load() != want {
				t.Errorf("%d backups and %d restores have started, want %d of each", backups.Load(), restores.Load(), want)
			}
		}
	})
}
