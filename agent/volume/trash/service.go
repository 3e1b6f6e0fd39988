package trash

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/linux/safedir"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

// measureTimeout is how long one list may walk the entries whose size is unknown.
const measureTimeout = time.Second

// Entries implements NodeTrashService.
func (t *Trash) Entries(ctx context.Context, r *trashv1.EntriesRequest) (*trashv1.EntriesResponse, error) {
	entries, err := t.expiring()
	if err != nil {
		return nil, err
	}
	if !r.GetExpiring() {
		lasting, err := t.lasting(ctx)
		if err != nil {
			return nil, err
		}
		entries = append(entries, lasting...)
	}
	entries = slices.DeleteFunc(entries, func(e *trashv1.Entry) bool {
		return r.GetNamespace() != "" && e.GetClaim().GetNamespace() != r.GetNamespace()
	})
	days := t.daysNow(ctx)
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	for _, e := range entries {
		if e.GetBytes() > 0 || e.GetEvicted() {
			continue
		}
		if used, err := safedir.UsageContext(ctx, e.GetPath()); err == nil {
			e.Bytes = used.Bytes
		}
	}
	return &trashv1.EntriesResponse{Entries: entries, Days: days}, nil
}

// daysNow returns the retention of data that is deleted now. A disk that is short of space keeps nothing.
func (t *Trash) daysNow(ctx context.Context) int32 {
	disk, err := t.cfg.Disk(t.cfg.Local.Dir)
	if err != nil || short(disk, t.cfg.Reserve(ctx, disk)) {
		return 0
	}
	return int32(t.cfg.Days)
}

// Erase implements NodeTrashService.
func (t *Trash) Erase(ctx context.Context, r *trashv1.EraseRequest) (*trashv1.EraseResponse, error) {
	err := t.purge(ctx, r.GetId())
	if errors.Is(err, errNotFound) {
		return nil, status.Error(codes.NotFound, err.Error())
	}
	return &trashv1.EraseResponse{}, err
}

// expiring is scan for a caller that does not hold t.mu.
func (t *Trash) expiring() ([]*trashv1.Entry, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.scan()
}
