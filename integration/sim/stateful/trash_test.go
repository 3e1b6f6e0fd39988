package stateful_test

import (
	"os"

	"github.com/musterhq/muster/agent"
	"github.com/musterhq/muster/internal/model/localvolume"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

// readFromTrash is covered when the final check needs the trash.
const readFromTrash = "records are read from the trash"

func enableTrash(config *agent.Config) { config.TrashDays = localvolume.DefaultTrashDays }

func (w *world) trash() []*trashv1.Entry {
	listed, err := trashv1.NewTrashServiceClient(w.Client.Conn()).List(w.ctx, &trashv1.ListRequest{Namespace: w.namespace})
	w.check(err)
	return listed.GetEntries()
}

// purge gives up the records of the newest entry, even if the command's response is lost.
func (w *world) purge() error {
	entries := w.trash()
	if len(entries) == 0 {
		return errInapplicable
	}
	w.locked(func() { w.kept = without(w.kept, recordsIn(os.DirFS(entries[0].GetPath()))) })
	return w.muster("", "volume", "trash", "purge", "--yes", entries[0].GetId())
}

// missingFromTrash returns the records that no listed entry has, unless the list reports an eviction.
func (w *world) missingFromTrash(records []string) []string {
	for _, e := range w.trash() {
		if e.GetEvicted() {
			return nil
		}
		records = without(records, recordsIn(os.DirFS(e.GetPath())))
		w.reach(readFromTrash)
	}
	return records
}
