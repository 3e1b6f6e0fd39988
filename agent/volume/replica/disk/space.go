package disk

import (
	"context"
	"errors"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/agent/volume/space"
)

// sizeAttribute is an extended attribute of a copy's home directory. A node does not watch the PersistentVolumes
// of its copies, so it has no other source for their sizes after a restart.
const sizeAttribute = "user.muster.size"

// optionalSize is the sizeAttribute of an optional copy, which has no space kept for its growth.
const optionalSize = "optional"

// partialSuffix ends the name of a journal while delta.Receive writes it.
const partialSuffix = ".partial"

// noteSize is best effort: a copy without the attribute has no space kept for its growth.
func (d Disk) noteSize(v replica.Volume) {
	text := strconv.FormatInt(v.Size, 10)
	if v.Yields {
		text = optionalSize
	}
	_ = unix.Setxattr(d.home(v), sizeAttribute, []byte(text), 0)
}

// Surplus implements replica.Disk.
func (d Disk) Surplus(ctx context.Context, named []string) (handles []string, isShort bool) {
	if d.Failure != nil && d.Failure() != nil { // A system call could hang.
		return nil, false
	}
	return d.Space.Surplus(ctx, named)
}

// Grants returns the sizes up to which the copies in a volumes directory may grow.
func Grants(local directory.Driver) (grants []space.Grant) {
	d := Disk{Local: local}
	handles, _ := directory.Driver{Dir: local.Path(CopiesDir)}.Volumes()
	for _, handle := range handles {
		v := replica.Volume{Handle: handle}
		text := make([]byte, 32)
		n, err := unix.Getxattr(d.home(v), sizeAttribute, text)
		if err != nil {
			continue
		}
		size, _ := strconv.ParseInt(string(text[:n]), 10, 64)
		grants = append(grants, space.Grant{Handle: handle, Dir: d.path(v, replica.Copy), Size: size, Optional: string(text[:n]) == optionalSize})
	}
	return grants
}

// Clean deletes the journals that an earlier agent has received but not committed. It must not run concurrently
// with other methods.
func (d Disk) Clean() error {
	records, err := d.Load()
	for handle, r := range records {
		if directory.CheckHandle(handle) == nil && !r.Copy.Journaled {
			journal := d.journal(replica.Volume{Handle: handle})
			err = errors.Join(err, directory.Remove(journal), directory.Remove(journal+partialSuffix))
		}
	}
	return err
}
