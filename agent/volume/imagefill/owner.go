package imagefill

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// appliedAttribute records the owner and mode that a fill gave the volume's directory. Docker fills all volumes before
// it starts any container, so a container's chown of an empty volume must outlast later fills. Containers cannot see
// the attribute, and snapshots and exports omit it.
const appliedAttribute = "trusted.muster.filled"

// ownership is the owner and mode of a directory.
type ownership struct{ uid, gid, mode uint32 }

func (o ownership) String() string { return fmt.Sprintf("%d:%d %o", o.uid, o.gid, o.mode) }

func ownershipOf(dir *os.File) (ownership, error) {
	var st unix.Stat_t
	err := unix.Fstat(int(dir.Fd()), &st)
	return ownership{st.Uid, st.Gid, st.Mode &^ unix.S_IFMT}, os.NewSyscallError("stat", err)
}

// applied returns the value of appliedAttribute, or "".
func (v volume) applied() string {
	value := make([]byte, 64)
	n, err := unix.Fgetxattr(v.fd(), appliedAttribute, value)
	if err != nil {
		return ""
	}
	return string(value[:n])
}

// applyOwnerOf gives the volume a directory's owner and mode, unless a container has changed them since the last fill.
func (v volume) applyOwnerOf(dir *os.File) error {
	want, err := ownershipOf(dir)
	if err != nil {
		return err
	}
	have, err := ownershipOf(v.File)
	if applied := v.applied(); err != nil || (applied != "" && applied != have.String()) {
		return err
	}
	return v.apply(want)
}

// applyDefaultMode gives a new volume the mode of a new Docker volume, for an image that lacks the mount path.
func (v volume) applyDefaultMode() error {
	have, err := ownershipOf(v.File)
	if err != nil || have != (ownership{mode: 0o777}) || v.applied() != "" {
		return err
	}
	// Without the attribute, a container's own chmod could not be distinguished from a new volume.
	if unix.Fsetxattr(v.fd(), appliedAttribute, nil, 0) != nil {
		return nil
	}
	return v.apply(ownership{mode: 0o755})
}

// apply removes the attribute first, so that an interrupted change does not look like a container's. Not every file
// system supports the attribute.
func (v volume) apply(o ownership) error {
	_ = unix.Fremovexattr(v.fd(), appliedAttribute)
	if err := unix.Fchown(v.fd(), int(o.uid), int(o.gid)); err != nil {
		return fmt.Errorf("set the volume's owner: %w", err)
	}
	if err := unix.Fchmod(v.fd(), o.mode); err != nil {
		return fmt.Errorf("set the volume's mode: %w", err)
	}
	_ = unix.Fsetxattr(v.fd(), appliedAttribute, []byte(o.String()), 0)
	return nil
}
