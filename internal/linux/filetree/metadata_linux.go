package filetree

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	ownXattrs = "trusted.muster."
	selinux   = "security.selinux"
)

// place names a file for the calls that read and set metadata. If name is
// empty, the descriptor is the file itself.
type place struct {
	directory
	name string
}

// sized calls get with a buffer that is large enough. Linux limits both a
// value and the list of names to 64 KiB.
func sized(get func([]byte) (int, error)) ([]byte, error) {
	buf := make([]byte, 256)
	n, err := get(buf)
	if errors.Is(err, unix.ERANGE) {
		buf = make([]byte, 64<<10)
		n, err = get(buf)
	}
	if err != nil {
		return nil, err
	}
	return bytes.Clone(buf[:n]), nil
}

func (p place) xattrs() ([]Xattr, error) {
	list, err := sized(func(b []byte) (int, error) {
		if p.name == "" {
			return unix.Flistxattr(p.fd, b)
		}
		return unix.Llistxattr(p.procPath(p.name), b)
	})
	if errors.Is(err, unix.ENOTSUP) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var xattrs []Xattr
	size := 0
	for name := range strings.SplitSeq(string(list), "\x00") {
		if name == "" || strings.HasPrefix(name, ownXattrs) {
			continue
		}
		value, err := sized(func(b []byte) (int, error) {
			if p.name == "" {
				return unix.Fgetxattr(p.fd, name, b)
			}
			return unix.Lgetxattr(p.procPath(p.name), name, b)
		})
		if errors.Is(err, unix.ENODATA) {
			continue
		} else if err != nil {
			return nil, err
		}
		size += len(name) + len(value)
		if size > MaxXattrBytes {
			return nil, errXattrs
		}
		xattrs = append(xattrs, Xattr{name, value})
	}
	slices.SortFunc(xattrs, func(a, b Xattr) int { return strings.Compare(a.Name, b.Name) })
	return xattrs, nil
}

// setXattrs reports whether it changed anything.
func (p place) setXattrs(want []Xattr) (changed bool, err error) {
	have, err := p.xattrs()
	if err != nil {
		return false, err
	}
	wanted, values := map[string]bool{}, map[string][]byte{}
	for _, x := range want {
		wanted[x.Name] = true
	}
	for _, x := range have {
		values[x.Name] = x.Value
		if x.Name == selinux || wanted[x.Name] {
			continue
		}
		changed = true
		if p.name == "" {
			err = unix.Fremovexattr(p.fd, x.Name)
		} else {
			err = unix.Lremovexattr(p.procPath(p.name), x.Name)
		}
		if err != nil && !errors.Is(err, unix.ENODATA) {
			return changed, wrap("remove attribute", x.Name, err)
		}
	}
	for _, x := range want {
		if value, ok := values[x.Name]; (ok && bytes.Equal(value, x.Value)) || strings.HasPrefix(x.Name, ownXattrs) {
			continue
		}
		changed = true
		if p.name == "" {
			err = unix.Fsetxattr(p.fd, x.Name, x.Value, 0)
		} else {
			err = unix.Lsetxattr(p.procPath(p.name), x.Name, x.Value, 0)
		}
		// Labels and btrfs properties belong to the machine, and another may reject them.
		if err != nil && x.Name != selinux && !strings.HasPrefix(x.Name, "btrfs.") {
			return changed, wrap("set attribute", x.Name, err)
		}
	}
	return changed, nil
}

// setMetadata changes only what differs, so that an unchanged file keeps its
// ctime. The order matters: chown clears setuid and capabilities, and an ACL
// changes the mode.
func (p place) setMetadata(e Entry) error {
	have, err := p.stat(p.name)
	if err != nil && !errors.Is(err, errMount) { // The root may be a mount point.
		return err
	}
	chown := have.UID != e.UID || have.GID != e.GID
	if chown {
		if err := unix.Fchownat(p.fd, p.name, int(e.UID), int(e.GID), unix.AT_SYMLINK_NOFOLLOW|unix.AT_EMPTY_PATH); err != nil {
			return fmt.Errorf("set owner: %w", err)
		}
	}
	changed, err := p.setXattrs(e.Xattrs)
	if err != nil {
		return err
	}
	if have.Mode.Type() != fs.ModeSymlink && (chown || changed || have.Mode != e.Mode) {
		if bits := unixMode(e.Mode) &^ unix.S_IFMT; p.name == "" {
			err = unix.Fchmod(p.fd, bits)
		} else {
			err = unix.Fchmodat(p.fd, p.name, bits, 0)
		}
		if err != nil {
			return fmt.Errorf("set mode: %w", err)
		}
	}
	if have.ModTime.Equal(e.ModTime) {
		return nil
	}
	return p.setTimes(e)
}

func (p place) setTimes(e Entry) error {
	if e.AccessTime.IsZero() {
		e.AccessTime = e.ModTime
	}
	atime, err := unix.TimeToTimespec(e.AccessTime)
	if err != nil {
		return err
	}
	mtime, err := unix.TimeToTimespec(e.ModTime)
	if err != nil {
		return err
	}
	times := []unix.Timespec{atime, mtime}
	if p.name == "" {
		return unix.UtimesNano(strings.TrimSuffix(p.procPath(""), "/"), times)
	}
	return unix.UtimesNanoAt(p.fd, p.name, times, unix.AT_SYMLINK_NOFOLLOW)
}
