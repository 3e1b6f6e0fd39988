package imageregistry

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

// upgradesRepository has the binaries of upgrades. The budget does not apply, because an upgrade may be what frees a disk.
const upgradesRepository = "muster.invalid/upgrade"

// budgetError means that a layer would bring the disk close to the eviction threshold.
type budgetError struct {
	server      string
	free, floor int64
	// needed is 0 if the size is unknown.
	needed int64
}

// Error implements error.
func (e budgetError) Error() string {
	what := "the image"
	if e.needed > 0 {
		what = "another " + bytesize.Format(e.needed)
	}
	return fmt.Sprintf("the disk of server %s is too full for %s: %s are free, and %s must stay free so that pods are not evicted. "+
		"Run `muster image prune`, remove images with `muster image remove`, or free space there",
		e.server, what, bytesize.Format(e.free), bytesize.Format(e.floor))
}

// Is makes the error a replica.ErrDiskFull.
func (budgetError) Is(target error) bool { return target == replica.ErrDiskFull }

// checkBudget returns a budgetError unless the disk has space for additional bytes.
func (r *Registry) checkBudget(bytes int64) error {
	var stat unix.Statfs_t
	if r.config.Floor == nil {
		return nil
	}
	if err := unix.Statfs(r.store.dir, &stat); err != nil {
		return fmt.Errorf("check free disk space of %s: %w", r.store.dir, err)
	}
	free := int64(stat.Bavail * uint64(stat.Bsize))
	floor := r.config.Floor(int64(stat.Blocks * uint64(stat.Bsize)))
	if free-max(bytes, 0) < floor {
		return budgetError{r.config.Name, free, floor, bytes}
	}
	return nil
}

// admit is checkBudget for a write. A rejection starts a collection.
func (r *Registry) admit(bytes int64) error {
	err := r.checkBudget(bytes)
	if err != nil {
		r.rejected.Store(true)
		r.collectSoon()
	}
	return err
}

func (r *Registry) isShort() bool { return r.checkBudget(0) != nil }

// storeFor returns the store for a repository's blobs.
func (r *Registry) storeFor(name string) store {
	if name == upgradesRepository {
		return r.store
	}
	return r.blobs.store
}
