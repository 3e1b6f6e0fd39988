package agent

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/nodebackup"
)

// runningTimeout is how long the runtime may take to list a pod's containers.
const runningTimeout = 10 * time.Second

func (a *Agent) newBackups() *nodebackup.Service {
	return nodebackup.New(nodebackup.Config{
		Local: localVolumes(a.cfg.DataDir), Capture: a.snapshots.Capture, Fill: a.snapshots.Space().Fill, Replacing: a.replicas.Replacing,
		InUse: func(handle string) bool {
			volumes := a.volumes.Load()
			return volumes == nil || volumes.Writable(handle, a.mayBeRunning)
		},
		Intact: a.replicas.Intact,
	})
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
