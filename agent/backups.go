package agent

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/nodebackup"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/internal/model/poddata"
)

// runningTimeout is how long the runtime may take to list a pod's containers.
const runningTimeout = 10 * time.Second

func (a *Agent) newBackups() *nodebackup.Service {
	return nodebackup.New(nodebackup.Config{
		Local: localVolumes(a.cfg.DataDir), Capture: a.snapshots.CaptureWith, Resume: a.snapshots.Space().Resume, Replacing: a.replicas.Replacing,
		InUse: func(handle string) bool {
			volumes := a.volumes.Load()
			return volumes == nil || volumes.Writable(handle, a.mayBeRunning)
		},
		Intact: a.replicas.Intact, Logger: a.cfg.Logger,
		Host: nodebackup.Host{
			DataDir: a.cfg.DataDir, Pods: func() []*corev1.Pod { return a.pods.List() }, MayBeRunning: a.mayBeRunning,
			BackedUp: a.localNode.backedUp(),
		},
	})
}

// hostWriters returns the UIDs of the pods that keep data in a directory of the node, or above it.
func (a *Agent) hostWriters(dir snapshot.HostDir) (pods []string, known bool) {
	overlaps := func(path string) bool {
		return slices.ContainsFunc([]string{dir.Path, dir.Resolved}, func(other string) bool {
			return poddata.Within(path, other) || poddata.Within(other, path)
		})
	}
	volumes := a.volumes.Load()
	if volumes == nil || !a.pods.HasSynced() {
		return nil, false
	}
	pods = volumes.DirectoryUsers(overlaps)
	for _, pod := range a.pods.List() {
		if slices.ContainsFunc(poddata.HostDataOf(pod), overlaps) {
			pods = append(pods, string(pod.UID))
		}
	}
	return pods, true
}

// mayBeRunning is false only if the runtime confirms that all containers of a pod have exited.
func (a *Agent) mayBeRunning(podUID string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), runningTimeout)
	defer cancel()
	pod, err := a.cfg.Runtime.Pod(ctx, podUID)
	if err != nil {
		return !errors.Is(err, runtime.ErrNotFound)
	}
	return slices.ContainsFunc(pod.Containers, func(c runtime.Container) bool { return c.State != runtime.Exited })
}
