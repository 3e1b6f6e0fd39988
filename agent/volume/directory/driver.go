// Package directory implements volumes that are directories on this node: dynamically provisioned ones, which
// are created when the first pod needs them, and existing ones.
package directory

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/volume/bind"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// Made is the attribute of a volume that was already created on this node. If its directory is missing, the
// data is lost, and creating an empty directory would hide that.
const Made = "made"

// The name prefixes of directories that are being deleted or created. No volume handle starts with a dot.
const (
	deletingPrefix = ".gone-"
	creatingPrefix = ".new-"
	// resumablePrefix is for the directories of Resume, which outlast an agent.
	resumablePrefix = creatingPrefix + ".restore-"
)

// Driver creates a directory under Dir for each volume, named after its handle. The data is kept until
// Delete.
type Driver struct {
	Dir string
	// sharing is the last result of SharesBlocks. It is nil unless the Driver is from New.
	sharing *atomic.Pointer[sharing]
}

// New returns a Driver for a caller that uses it repeatedly.
func New(dir string) Driver { return Driver{Dir: dir, sharing: new(atomic.Pointer[sharing])} }

// Path is where the volume is on this node.
func (d Driver) Path(handle string) string { return filepath.Join(d.Dir, handle) }

// CheckHandle returns an error if a handle cannot name a directory.
func CheckHandle(handle string) error {
	if !filepath.IsLocal(handle) || strings.ContainsRune(handle, '/') || strings.HasPrefix(handle, ".") {
		return fmt.Errorf("%q is not a valid volume handle for %s", handle, volumebinding.LocalDriver)
	}
	return nil
}

// Stage implements driver.Driver by creating the directory.
func (d Driver) Stage(_ context.Context, v driver.Volume, _ string) error {
	if err := CheckHandle(v.Handle); err != nil {
		return err
	}
	path := d.Path(v.Handle)
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if v.Attributes[Made] != "" {
		return fmt.Errorf("%w: %s is missing. Mount the disk or restore the directory if you can. Otherwise "+
			"`muster volume list` shows whether a standby or a backup has the data", driver.ErrLost, path)
	}
	// Rename into place once the directory is complete.
	tmp := d.Path(creatingPrefix + v.Handle)
	if err := Remove(tmp); err != nil {
		return err
	}
	if err := d.Prepare(tmp, v.Size); err != nil {
		return err
	}
	return durable.RenameNoSync(tmp, path)
}

// Publish implements driver.Driver.
func (d Driver) Publish(_ context.Context, v driver.Volume, _, target string) error {
	return place(d.Path(v.Handle), v, target)
}

func place(path string, v driver.Volume, target string) error {
	options := v.Options
	if v.ReadOnly {
		options = append([]string{"ro"}, options...)
	}
	return bind.Place(path, target, options)
}

// Unpublish implements driver.Driver.
func (Driver) Unpublish(_ context.Context, _ driver.Volume, target string) error {
	return bind.Remove(target)
}

// Unstage implements driver.Driver: the directory stays.
func (Driver) Unstage(context.Context, driver.Volume, string) error { return nil }

// Measure implements driver.Driver.
func (d Driver) Measure(ctx context.Context, v driver.Volume, _ string) (driver.Usage, error) {
	if err := CheckHandle(v.Handle); err != nil {
		return driver.Usage{}, err
	}
	return measure(ctx, d.Path(v.Handle))
}

// Grow implements driver.Driver.
func (d Driver) Grow(_ context.Context, v driver.Volume) error {
	if err := CheckHandle(v.Handle); err != nil {
		return err
	}
	err := limit(d.Path(v.Handle), v.Size)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, errors.ErrUnsupported) {
		return nil // The volume gets its size on creation, or sizes are not enforced.
	}
	return err
}

// Delete deletes a volume and its data. File systems mounted inside it keep their content.
func (d Driver) Delete(handle string) error {
	if err := CheckHandle(handle); err != nil {
		return err
	}
	// Rename first, so that a partially deleted volume is not mistaken for a complete one.
	err := durable.RenameNoSync(d.Path(handle), d.Path(deletingPrefix+handle))
	// Either an earlier deletion was interrupted and the name was reused, or a disk is mounted here.
	if errors.Is(err, os.ErrExist) || errors.Is(err, unix.EBUSY) {
		return errors.Join(Remove(d.Path(deletingPrefix+handle)), Remove(d.Path(handle)))
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return Remove(d.Path(deletingPrefix + handle))
}

// Clean hands what an interrupted Stage or Fill left to FinishDeletions. It must not run concurrently with other
// methods.
func (d Driver) Clean() error {
	return d.forEach(creatingPrefix, func(path string) error {
		if strings.HasPrefix(filepath.Base(path), resumablePrefix) {
			return nil
		}
		return d.Discard(path)
	})
}

// FinishDeletions removes what an interrupted Delete left. It may take a long time.
func (d Driver) FinishDeletions() error { return d.forEach(deletingPrefix, Remove) }

func (d Driver) forEach(prefix string, do func(path string) error) error {
	entries, err := os.ReadDir(d.Dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	var errs []error
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) {
			errs = append(errs, do(d.Path(e.Name())))
		}
	}
	return errors.Join(errs...)
}

// Volumes returns the handles of the volumes that have a directory on this node.
func (d Driver) Volumes() ([]string, error) {
	entries, err := os.ReadDir(d.Dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	var out []string
	for _, e := range entries {
		if e.IsDir() && CheckHandle(e.Name()) == nil {
			out = append(out, e.Name())
		}
	}
	return out, nil
}

// WithData returns the handles of the volumes that are not empty.
func (d Driver) WithData() ([]string, error) {
	all, err := d.Volumes()
	if err != nil {
		return nil, err
	}
	var out []string
	for _, handle := range all {
		entries, err := os.ReadDir(d.Path(handle))
		if err != nil {
			return nil, err
		}
		if len(entries) > 0 {
			out = append(out, handle)
		}
	}
	return out, nil
}
