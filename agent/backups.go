package agent

import "github.com/musterhq/muster/agent/volume/nodebackup"

func (a *Agent) newBackups() *nodebackup.Service {
	return nodebackup.New(nodebackup.Config{
		Local: localVolumes(a.cfg.DataDir), Capture: a.snapshots.Capture, Fill: a.snapshots.Space().Fill, Replacing: a.replicas.Replacing,
		InUse: func(handle string) bool {
			volumes := a.volumes.Load()
			return volumes == nil || len(volumes.Users(handle)) > 0
		},
		Intact: a.replicas.Intact,
	})
}
