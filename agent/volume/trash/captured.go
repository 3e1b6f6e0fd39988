package trash

import (
	"errors"
	"maps"
	"os"
	"slices"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/process/wait"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

func isCaptured(e *trashv1.Entry) bool { return e.GetReason() == trashv1.Reason_REASON_CAPTURED }

func sameClaim(a, b *trashv1.Entry) bool { return a.GetClaim().GetUid() == b.GetClaim().GetUid() }

// addCopies makes complete and synced directories, by handle, the data of entries. After an error, none of the entries exists.
func (t *Trash) addCopies(entries []*trashv1.Entry, dirs map[string]string) error {
	defer wait.Notify(t.changed)
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, e := range entries {
		if err := t.addCopy(e, dirs[e.GetVolume().GetHandle()]); err != nil {
			for _, added := range entries[:i+1] {
				err = errors.Join(err, t.drop(added.GetId()))
			}
			return err
		}
	}
	t.hasData.Store(true)
	wait.Notify(t.filled)
	return nil
}

// addCopy needs no pending record, because a scan drops a record without data.
func (t *Trash) addCopy(e *trashv1.Entry, dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	e.Empty = len(files) == 0
	t.cfg.Local.CopyClaim(e.GetVolume().GetHandle(), dir)
	if err := t.writeRecord(t.path(e.GetId(), keptRecord), e); err != nil {
		return err
	}
	return durable.Rename(dir, t.path(e.GetId(), DataDir))
}

// confirmInstant notes that a captured entry shows the same instant as those of other nodes. The caller holds t.mu.
func (t *Trash) confirmInstant(e *trashv1.Entry) error {
	if !isCaptured(e) || e.GetEvicted() || e.GetMoment() == nil {
		return errNotFound
	}
	e.Moment.Inconsistent = false
	return t.writeRecord(t.path(e.GetId(), keptRecord), e)
}

// surplus returns the IDs of the captured entries beyond the limit for each PVC. entries are ordered oldest first.
func surplus(entries []*trashv1.Entry) map[string]bool {
	byClaim := map[string][]*trashv1.Entry{}
	for _, e := range entries {
		if uid := e.GetClaim().GetUid(); isCaptured(e) {
			byClaim[uid] = append(byClaim[uid], e)
		}
	}
	ids := map[string]bool{}
	for _, captured := range byClaim {
		for len(captured) > localvolume.MaxCaptures {
			i := localvolume.LeastUseful(captured)
			ids[captured[i].GetId()] = true
			captured = slices.Delete(captured, i, i+1)
		}
	}
	return ids
}

func hasFailed(e *trashv1.Entry) bool { return e.GetMoment().GetFailed() }

// lastGood returns the IDs of each PVC's newest captured entry whose revision had not failed. entries are ordered oldest first.
func lastGood(entries []*trashv1.Entry) []string {
	byClaim := map[string]string{}
	for _, e := range entries {
		if isCaptured(e) && !hasFailed(e) && !e.GetEvicted() {
			byClaim[e.GetClaim().GetUid()] = e.GetId()
		}
	}
	return slices.Collect(maps.Values(byClaim))
}

// byEviction returns entries, which are ordered oldest first, in the order in which they give way.
func byEviction(entries []*trashv1.Entry) []*trashv1.Entry {
	good := lastGood(entries)
	rank := func(e *trashv1.Entry) int {
		switch {
		case !isCaptured(e):
			return 2
		case slices.Contains(good, e.GetId()):
			return 1
		}
		return 0
	}
	return slices.SortedStableFunc(slices.Values(entries), func(a, b *trashv1.Entry) int { return rank(a) - rank(b) })
}

// yield returns how many bytes the eviction of entries would free. The captures of a volume count once if they share blocks.
func (t *Trash) yield(entries []*trashv1.Entry) (sum int64) {
	sharesBlocks := slices.ContainsFunc(entries, isCaptured) && t.cfg.Local.SharesBlocks()
	largest := map[string]int64{}
	for _, e := range entries {
		switch handle := e.GetVolume().GetHandle(); {
		case e.GetEvicted():
		case sharesBlocks && isCaptured(e):
			sum += max(0, e.GetBytes()-largest[handle])
			largest[handle] = max(largest[handle], e.GetBytes())
		default:
			sum += e.GetBytes()
		}
	}
	return sum
}
