package rootfiles

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/osthread"
)

// User is a user and its groups, as the container sees them.
type User struct {
	UID, GID uint32
	Groups   []uint32
}

// IDRange is the host's IDs of a user namespace, which has the same range for users and groups. The zero value is the
// host's user namespace.
type IDRange struct{ First, Size uint32 }

// toHost returns false for an ID that the container does not have.
func (r IDRange) toHost(id int) (int, bool) {
	if r.Size == 0 {
		return id, id >= 0 && id < 1<<31
	}
	return id + int(r.First), id >= 0 && id < int(r.Size)
}

// overflowID is how Linux shows an ID that a user namespace does not have.
const overflowID = 65534

// fromHost returns false for an ID that the container does not have.
func (r IDRange) fromHost(id uint32) (int, bool) {
	if r.Size > 0 && (id < r.First || id-r.First >= r.Size) {
		return overflowID, false
	}
	return int(id - r.First), true
}

// Container describes a container, and the credentials of the operations in it.
type Container struct {
	// MountNamespace is an open /proc/PID/ns/mnt.
	MountNamespace *os.File
	IDs            IDRange
	// User has started the container.
	User User
	// As performs the operations.
	As User
	// Capabilities are those of As, such as "CAP_CHOWN". Those that do not concern files are ignored.
	Capabilities []string
}

// FileCapabilities are the capabilities with which root reads and writes any file.
func FileCapabilities() []string {
	return []string{"CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FOWNER", "CAP_FSETID"}
}

var capabilityBits = map[string]uint32{
	"CAP_CHOWN":           1 << unix.CAP_CHOWN,
	"CAP_DAC_OVERRIDE":    1 << unix.CAP_DAC_OVERRIDE,
	"CAP_DAC_READ_SEARCH": 1 << unix.CAP_DAC_READ_SEARCH,
	"CAP_FOWNER":          1 << unix.CAP_FOWNER,
	"CAP_FSETID":          1 << unix.CAP_FSETID,
}

// Enter calls do on a dedicated thread in the container's mount namespace, where the kernel enforces the container's
// read-only mounts and protects its mount points. do must reach files only through the Root, on its own goroutine.
func (c Container) Enter(do func(*Root) error) error {
	return osthread.Run(func() error {
		if unix.Gettid() == unix.Getpid() { // The main thread never exits, and /proc/self describes it.
			return c.Enter(do)
		}
		root, err := openRoot("/", c.join)
		if err != nil {
			return err
		}
		defer root.Close()
		root.ids = c.IDs
		root.user = c.User
		if err := c.assumeCredentials(); err != nil {
			return fmt.Errorf("act as user %d: %w", c.As.UID, err)
		}
		return do(root)
	})
}

func (c Container) join() error {
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return os.NewSyscallError("unshare", err)
	}
	return os.NewSyscallError("enter the container's mount namespace", unix.Setns(int(c.MountNamespace.Fd()), unix.CLONE_NEWNS))
}

// assumeCredentials changes only this thread. The functions of package syscall would change all threads.
func (c Container) assumeCredentials() error {
	ids := make([]int, 0, len(c.As.Groups)+2)
	for _, id := range append([]uint32{c.As.UID, c.As.GID}, c.As.Groups...) {
		onHost, mapped := c.IDs.toHost(int(id))
		if !mapped {
			return fmt.Errorf("the container has no ID %d", id)
		}
		ids = append(ids, onHost)
	}
	if err := unix.Setgroups(ids[1:]); err != nil {
		return os.NewSyscallError("setgroups", err)
	}
	if !setID(unix.SetfsgidRetGid, ids[1]) || !setID(unix.SetfsuidRetUid, ids[0]) {
		return unix.EPERM
	}
	var sets [2]unix.CapUserData
	for _, name := range c.Capabilities {
		sets[0].Effective |= capabilityBits[name]
	}
	sets[0].Permitted = sets[0].Effective
	return os.NewSyscallError("capset", unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]))
}

// setID calls setfsuid or setfsgid twice, because they report no error, only the previous ID.
func setID(set func(int) (int, error), id int) bool {
	_, _ = set(id)
	now, err := set(id)
	return err == nil && now == id
}
