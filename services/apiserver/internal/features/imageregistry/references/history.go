package references

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/composemeta"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Journal is the change history. Undoable blocks while it reads from the disk; see journal.Journal.
type Journal interface {
	Undoable(ctx context.Context, after, through uint64, visit func(*historyv1.Record)) (since int64, err error)
}

// maxVersions is how many earlier versions of one object keep their images. Without a limit, every build of the last
// two weeks would stay.
const maxVersions = application.MaxRevisions

// History searches the versions of objects that an undo can bring back. It reads each record once, and again
// after an erasure, or after the push of an image that a record may name. It is safe for concurrent use.
type History struct {
	// Journal may be nil.
	Journal Journal

	mu      sync.Mutex
	through uint64
	// versions are those that name an image, newest first.
	versions map[state.Key][]version
	coverage coverage
}

type version struct {
	// replaced is in Unix nanoseconds.
	replaced int64
	named    result
}

// Through returns the stored images that the history names, up to a revision at which they were stored. The caller
// must not modify stored afterwards.
func (h *History) Through(ctx context.Context, revision uint64, stored Set) (Set, error) {
	if h.Journal == nil {
		return nil, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.coverage.covers(stored) {
		h.forget()
	}
	return h.read(ctx, revision, stored)
}

func (h *History) forget() {
	h.through = 0
	h.versions = nil
	h.coverage = coverage{}
}

func (h *History) read(ctx context.Context, revision uint64, stored Set) (Set, error) {
	h.coverage.wanted = stored
	search := newScanner(stored, &h.coverage)
	versions := map[state.Key][]version{}
	isErased := false
	since, err := h.Journal.Undoable(ctx, h.through, revision, func(r *historyv1.Record) {
		isErased = isErased || r.GetAction() == historyv1.Action_ACTION_FORGET
		key := state.Key{Resource: r.GetResource(), Namespace: r.GetNamespace(), Name: r.GetName()}
		if len(versions[key]) == maxVersions || !canReturn(r) {
			return
		}
		search.scan(r.GetBefore())
		named := search.take()
		if len(named) > 0 {
			versions[key] = append(versions[key], version{r.GetTimeUnixNano(), named})
		}
	})
	if err != nil {
		return nil, fmt.Errorf("search the change history for images: %w", err)
	}
	if isErased && h.through > 0 {
		h.forget()
		return h.read(ctx, revision, stored)
	}
	for key, older := range h.versions {
		older = slices.DeleteFunc(older, func(v version) bool { return v.replaced < since })
		if all := append(versions[key], older...); len(all) > 0 {
			versions[key] = all[:min(len(all), maxVersions)]
		}
	}
	h.versions = versions
	h.through = max(h.through, revision)
	return union(versions), nil
}

func union(versions map[state.Key][]version) Set {
	found := Set{}
	for _, all := range versions {
		for _, v := range all {
			found.addResult(v.named)
		}
	}
	return found
}

// canReturn reports whether an undo could bring back the earlier object of a record.
func canReturn(r *historyv1.Record) bool {
	switch r.GetResource() {
	case "configmaps":
		if _, isRecord := application.IDOfRecord(r.GetNamespace(), r.GetName()); isRecord {
			return true // Its deletion counts as a controller's.
		}
	case "pods", "jobs.batch", "replicasets.apps", "controllerrevisions.apps":
		// Every deployment of a Compose project deletes temporary pods and tasks, which have new names each time.
		if len(r.GetOwnerUids()) > 0 || bytes.Contains(r.GetBefore(), []byte(composemeta.Manager)) {
			return false
		}
	}
	return r.GetClass() != historyv1.Class_CLASS_CONTROLLERS && !onlyReports(r.GetResource())
}
