package runtime

import (
	"context"
	"time"

	"github.com/musterhq/muster/agent/host/hugepages"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// Sandboxes manages pod sandboxes. Pod workers call it concurrently for different pods, and one call at a
// time for each pod.
type Sandboxes interface {
	// Pods returns all sandboxes that have not been removed, including incomplete ones and those from before
	// an agent restart, with their containers.
	Pods(ctx context.Context) ([]Pod, error)
	// Pod returns one pod as Pods does; ErrNotFound when nothing of it is on the node.
	Pod(ctx context.Context, podUID string) (Pod, error)
	// EnsureSandbox creates the pod's namespaces (net, ipc, uts), cgroup and directory. The caller attaches
	// the network.
	EnsureSandbox(ctx context.Context, s SandboxConfig) (Sandbox, error)
	// RemoveSandbox removes the containers and everything that EnsureSandbox created. The network must be
	// detached already.
	RemoveSandbox(ctx context.Context, podUID string) error
	// ResizeSandbox changes the limits of the pod's cgroup. A limit of zero is left unchanged.
	ResizeSandbox(ctx context.Context, podUID string, r Resources) error
	// Usage returns the cgroup usage of the pod, and of each running container by ID.
	Usage(ctx context.Context, podUID string) (pod Usage, containers map[string]Usage, err error)
	// Traffic returns the counters of the pod's network interfaces, except loopback. It returns nothing for a
	// hostNetwork pod.
	Traffic(ctx context.Context, podUID string) ([]Traffic, error)
	// WritableLayers measures the writable layer of each container's latest instance, by name, even if it has
	// exited. It walks every file, and is called concurrently with the pod's worker.
	WritableLayers(ctx context.Context, podUID string) (map[string]safedir.Size, error)
}

// SandboxConfig describes a sandbox to create.
type SandboxConfig struct {
	PodUID, Namespace, Name string
	Hostname                string
	// HostNetwork leaves the pod in the machine's net and uts namespaces.
	HostNetwork, HostIPC bool
	// SharePID puts all containers into one PID namespace, with a reaper as PID 1.
	SharePID bool
	// UserNamespace maps the pod's users and groups to unused IDs on the host. It cannot be combined with
	// host namespaces.
	UserNamespace bool
	// Handler is the RuntimeClass handler; empty for the default. An unknown handler is an error.
	Handler string
	// Sysctls of the pod's own namespaces, with dots: net.ipv4.conf.all.forwarding.
	Sysctls      map[string]string
	CgroupParent string // parent of the pod's cgroup
	Resources    Resources
	HugePages    hugepages.Amounts // limits; unlisted page sizes are limited to zero
	// Annotations are stored with the sandbox and returned by Pods, for the pod worker to adopt the pod.
	Annotations map[string]string
}

// Sandbox is a pod's namespaces.
type Sandbox struct {
	PodUID, Namespace, Name string
	// ID identifies the sandbox to node add-ons. It has the format of a container ID.
	ID      string
	Handler string
	// NetNS is the path of the pinned network namespace; empty with HostNetwork.
	NetNS       string
	CgroupPath  string
	CreatedAt   time.Time
	Annotations map[string]string
	// Resources are the last limits that were set on the pod's cgroup.
	Resources Resources
	// Ready is true if everything that EnsureSandbox creates exists. It is false after an interrupted call or
	// a reboot.
	Ready bool
}

// Pod is a sandbox with its containers, oldest first.
type Pod struct {
	Sandbox    Sandbox
	Containers []Container
}
