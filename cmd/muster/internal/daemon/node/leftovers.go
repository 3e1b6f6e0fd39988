package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/musterhq/muster/agent"
	"github.com/musterhq/muster/agent/network"
	"github.com/musterhq/muster/agent/runtime/containerd"
	"github.com/musterhq/muster/cmd/muster/internal/reexec"
	"github.com/musterhq/muster/internal/linux/safedir"
)

const (
	// publicLogs is where log collectors look.
	publicLogs = "/var/log"
	// kubeletDir is where plugins and backup tools look.
	kubeletDir = "/var/lib/kubelet"
	// grace is the termination grace period of containers when their node is removed.
	grace = 10 * time.Second
	// containerdTimeout limits calls to containerd.
	containerdTimeout = 5 * time.Second
)

// Leftovers is what a stopped node has left on this machine. Its removal methods are idempotent.
type Leftovers struct {
	DataDir string
	Locations
}

// FindLeftovers reads the node's saved locations. containerd, if not empty, overrides the saved socket.
func FindLeftovers(dataDir, containerd string) (Leftovers, error) {
	t, err := loadLocations(dataDir)
	t.Containerd, t.CgroupParent = cmp.Or(containerd, t.Containerd, DefaultContainerd), cmp.Or(t.CgroupParent, agent.DefaultCgroup)
	return Leftovers{DataDir: dataDir, Locations: t}, err
}

func (r Leftovers) runtimeDir() string { return filepath.Join(r.DataDir, "runtime") }
func (r Leftovers) agentDir() string   { return filepath.Join(r.DataDir, "agent") }

// Volumes lists the persistent volumes that have data on this machine.
func (r Leftovers) Volumes() ([]string, error) { return agent.VolumesWithData(r.agentDir()) }

// VolumesDir returns the directory of the persistent volumes.
func (r Leftovers) VolumesDir() string { return agent.VolumesDir(r.agentDir()) }

// Pods lists the pods that still have containers or sandboxes.
func (r Leftovers) Pods() []containerd.PodName { return containerd.Recorded(r.runtimeDir()) }

func (r Leftovers) runtime() (*containerd.Runtime, error) {
	return containerd.New(containerd.Config{Address: r.Containerd, StateDir: r.runtimeDir(), LogWriter: []string{"/", reexec.LogWriter}})
}

// Exist reports whether anything is left outside the data directory.
func (r Leftovers) Exist(ctx context.Context) bool {
	if network.Exists(r.agentDir()) {
		return true
	}
	runtime, err := r.runtime()
	if err != nil {
		return false
	}
	defer runtime.Close()
	ctx, cancel := context.WithTimeout(ctx, containerdTimeout)
	defer cancel()
	return runtime.HasPods(ctx, r.DataDir)
}

// ContainerdUnavailableError means that containerd is not responding, so its resources were not removed.
type ContainerdUnavailableError struct {
	Address string
	cause   error
}

func (e *ContainerdUnavailableError) Error() string {
	return fmt.Sprintf("containerd is not responding at %s: the pods' processes were stopped, but their containers, snapshots and images remain", e.Address)
}

func (e *ContainerdUnavailableError) Unwrap() error { return e.cause }

// RemovePods terminates all pods and removes their containers, images and snapshots. If containerd is not
// running, it still stops the pods' processes and returns a ContainerdUnavailableError.
func (r Leftovers) RemovePods(ctx context.Context) error {
	runtime, err := r.runtime()
	if err != nil {
		return err
	}
	defer runtime.Close()
	versionCtx, cancel := context.WithTimeout(ctx, containerdTimeout)
	defer cancel()
	if _, err := runtime.Version(versionCtx); err != nil {
		if err := runtime.Abandon(); err != nil {
			return err
		}
		return &ContainerdUnavailableError{Address: r.Containerd, cause: err}
	}
	return runtime.Purge(ctx, r.DataDir, grace)
}

// DiscardCaptures deletes the temporary copies of volumes, and the data of interrupted restores and imports.
func (r Leftovers) DiscardCaptures() error { return agent.DiscardCaptures(r.agentDir()) }

// Unmount unmounts the pods' volumes and keeps their contents. A disk that the user mounted for all volumes
// stays mounted.
func (r Leftovers) Unmount() error {
	errs := []error{agent.UnexposeVolumes(r.agentDir(), kubeletDir), r.DiscardCaptures()}
	for _, dir := range []string{filepath.Join(r.agentDir(), "pods"), filepath.Join(r.agentDir(), "binds"), filepath.Join(r.agentDir(), "mounts"), filepath.Join(r.runtimeDir(), "pods")} {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
		for _, entry := range entries {
			errs = append(errs, safedir.Unmount(filepath.Join(dir, entry.Name())))
		}
	}
	return errors.Join(errs...)
}

// RemoveNetwork removes network interfaces, routes, Service rules, DNS and settings.
func (r Leftovers) RemoveNetwork(ctx context.Context) error {
	return network.Remove(ctx, r.agentDir())
}

// RemoveRest removes the pods' logs, cgroups and entries in kubelet's directory, once no pod is left.
func (r Leftovers) RemoveRest() error {
	return errors.Join(agent.UnexposeVolumes(r.agentDir(), kubeletDir), agent.RemoveLogs(r.agentDir(), publicLogs), containerd.RemoveCgroups(r.CgroupParent), r.removeCRISocket())
}
