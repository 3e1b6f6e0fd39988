package runtime

// Mount is a bind mount, or a new tmpfs if Host is empty. Parents are mounted before their children, in whatever
// order they are given.
type Mount struct {
	Host, Container string
	ReadOnly        bool
	// SubPathOf is the volume's directory if Host is a mount of a path within the volume.
	SubPathOf string
	// RecursiveReadOnly controls whether ReadOnly also applies to the mounts below Host.
	RecursiveReadOnly RecursiveReadOnly
	// Propagation is "" for none, "rslave" for host to container, or "rshared" for both ways. The host's
	// mount that contains the directory must allow it.
	Propagation string
	// Memory first mounts a tmpfs on Host unless there is one, for memory that a pod's containers share. The
	// caller must unmount it.
	Memory bool
	// Renew empties the Memory first, unless one of the containers with the names in SharedWith runs.
	Renew      bool
	SharedWith []string
	// Options are the mount options of a tmpfs or of the Memory, separated by commas. They override nosuid, nodev and noexec,
	// which Memory always has. The caller has validated them.
	Options string
	// ForUser gives the file Host to a container's user who cannot write to it otherwise.
	ForUser bool
	// Shifted means that the files' owners are already those of the pod's user namespace, so the mount is not ID-mapped.
	Shifted bool
}

// RecursiveReadOnly is the mode of recursive read-only mounts.
type RecursiveReadOnly int

// Submounts are left writable, made read-only if the kernel and runc support it, or required to be read-only.
const (
	ReadOnlyTopOnly RecursiveReadOnly = iota
	ReadOnlyIfPossible
	ReadOnlyAlways
)
