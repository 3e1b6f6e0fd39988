package containerd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/containerd/handler"
	"github.com/musterhq/muster/internal/linux/cgroup"
	"github.com/musterhq/muster/internal/linux/nsfile"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// sandboxRecord is sandbox.json. It is written before anything is created, so that the leftovers of an
// interrupted call are found and removed.
type sandboxRecord struct {
	PodUID      string `json:"podUID"`
	Namespace   string `json:"namespace"`
	Name        string `json:"name"`
	HostNetwork bool   `json:"hostNetwork"`
	HostIPC     bool   `json:"hostIPC"`
	// SharePID is true if all containers are in the PID namespace of Reaper.
	SharePID bool    `json:"sharePID,omitempty"`
	Reaper   *reaper `json:"reaper,omitempty"`
	// FirstUser is the host UID and GID of root in the pod; 0 without a user namespace.
	FirstUser   uint32            `json:"firstUser,omitempty"`
	CgroupPath  string            `json:"cgroupPath"`
	CreatedAt   time.Time         `json:"createdAt"`
	Annotations map[string]string `json:"annotations,omitempty"`
	Resources   runtime.Resources `json:"resources,omitzero"`
	Complete    bool              `json:"complete"`
	// Handler is the name that the pod requested, and OCI what that name meant when the sandbox was created.
	Handler string          `json:"handler,omitempty"`
	OCI     handler.Handler `json:"oci,omitzero"`
}

// EnsureSandbox implements runtime.Sandboxes.
func (r *Runtime) EnsureSandbox(ctx context.Context, s runtime.SandboxConfig) (runtime.Sandbox, error) {
	if err := checkUID(s.PodUID); err != nil {
		return runtime.Sandbox{}, err
	}
	defer r.locks.lock(s.PodUID)()
	old, err := r.state.readRecord(s.PodUID)
	if err == nil && r.sandboxReady(old) {
		return r.sandbox(old), nil
	}
	if err != nil && !errors.Is(err, runtime.ErrNotFound) {
		return runtime.Sandbox{}, err
	}
	rec := sandboxRecord{
		PodUID: s.PodUID, Namespace: s.Namespace, Name: s.Name,
		HostNetwork: s.HostNetwork, HostIPC: s.HostIPC, SharePID: s.SharePID,
		CgroupPath: path.Join("/", s.CgroupParent, "pod"+s.PodUID),
		CreatedAt:  time.Now(), Annotations: s.Annotations, Resources: s.Resources, Handler: s.Handler,
	}
	if old.CgroupPath != "" && cgroupExists(old.CgroupPath) {
		rec.CgroupPath = old.CgroupPath // An older version chose another parent, and the cgroup must not be orphaned.
	}
	if rec.OCI, err = r.handlerFinder.find(ctx, s.Handler); err != nil {
		return runtime.Sandbox{}, err
	}
	if s.UserNamespace {
		if err := r.reserveUsers(&rec); err != nil {
			return runtime.Sandbox{}, fmt.Errorf("allocate user IDs for pod %s/%s: %w", s.Namespace, s.Name, err)
		}
	}
	if err := r.makeSandbox(rec, s); err != nil {
		return runtime.Sandbox{}, fmt.Errorf("create sandbox of pod %s/%s: %w", s.Namespace, s.Name, err)
	}
	if rec.SharePID {
		if rec.Reaper, err = r.startReaper(r.context(ctx), rec); err != nil {
			return runtime.Sandbox{}, fmt.Errorf("create shared PID namespace of pod %s/%s: %w", s.Namespace, s.Name, err)
		}
	}
	rec.Complete = true
	if err := r.state.writeRecord(rec); err != nil {
		return runtime.Sandbox{}, err
	}
	return r.sandbox(rec), nil
}

func (r *Runtime) makeSandbox(rec sandboxRecord, s runtime.SandboxConfig) error {
	if err := os.MkdirAll(filepath.Join(r.state.podDir(rec.PodUID), "ns"), 0o711); err != nil {
		return err
	}
	if err := r.state.writeRecord(rec); err != nil {
		return err
	}
	if err := makeCgroup(rec.CgroupPath, s); err != nil {
		return fmt.Errorf("create cgroup %s: %w", rec.CgroupPath, err)
	}
	for _, kind := range namespaceKinds {
		if err := nsfile.Unpin(r.state.nsPath(rec.PodUID, kind)); err != nil {
			return err
		}
	}
	return pinNamespaces(pins{
		paths: func(kind string) string { return r.state.nsPath(rec.PodUID, kind) },
		kinds: rec.kinds(), hostname: s.Hostname, sysctls: s.Sysctls, firstUser: rec.FirstUser,
	})
}

// kinds returns the namespaces that the sandbox does not share with the host.
func (s sandboxRecord) kinds() []string {
	var kinds []string
	if !s.HostNetwork {
		kinds = append(kinds, "net", "uts")
	}
	if !s.HostIPC {
		kinds = append(kinds, "ipc")
	}
	if s.FirstUser > 0 {
		kinds = append(kinds, "user")
	}
	return kinds
}

func (r *Runtime) sandboxReady(s sandboxRecord) bool {
	if !s.Complete || !cgroupExists(s.CgroupPath) || (s.SharePID && !s.Reaper.alive()) {
		return false
	}
	return !slices.ContainsFunc(s.kinds(), func(kind string) bool { return !nsfile.Pinned(r.state.nsPath(s.PodUID, kind)) })
}

func (r *Runtime) sandbox(s sandboxRecord) runtime.Sandbox {
	out := runtime.Sandbox{
		PodUID: s.PodUID, Namespace: s.Namespace, Name: s.Name, ID: sandboxID(s.PodUID), Handler: s.Handler, CgroupPath: s.CgroupPath,
		CreatedAt: s.CreatedAt, Annotations: s.Annotations, Resources: s.Resources, Ready: r.sandboxReady(s),
	}
	if !s.HostNetwork {
		out.NetNS = r.state.nsPath(s.PodUID, "net")
	}
	return out
}

// RemoveSandbox implements runtime.Sandboxes. The record is removed last, so that Pods lists the pod while
// anything is left.
func (r *Runtime) RemoveSandbox(ctx context.Context, podUID string) error {
	if err := checkUID(podUID); err != nil {
		return err
	}
	defer r.locks.lock(podUID)()
	ctx = r.context(ctx)
	if err := r.removeContainers(ctx, podUID); err != nil {
		return fmt.Errorf("remove sandbox %s: %w", podUID, err)
	}
	if err := r.removeReaper(ctx, podUID); err != nil {
		return fmt.Errorf("remove sandbox %s: %w", podUID, err)
	}
	rec, err := r.state.readRecord(podUID)
	if errors.Is(err, runtime.ErrNotFound) {
		return safedir.Remove(r.state.podDir(podUID))
	}
	if err != nil {
		return err
	}
	if err := cgroup.Remove(rec.CgroupPath); err != nil {
		return err
	}
	r.reweigh(rec.CgroupPath)
	for _, kind := range namespaceKinds {
		if err := nsfile.Unpin(r.state.nsPath(podUID, kind)); err != nil {
			return err
		}
	}
	for _, sub := range []string{"ns", "containers"} {
		if err := safedir.Remove(filepath.Join(r.state.podDir(podUID), sub)); err != nil {
			return err
		}
	}
	return safedir.Remove(r.state.podDir(podUID))
}

// checkUID prevents path traversal through a UID.
func checkUID(uid string) error {
	if uid == "" || strings.ContainsAny(uid, "/\x00") || strings.HasPrefix(uid, ".") {
		return fmt.Errorf("pod uid %q is not a file name", uid)
	}
	return nil
}
