package agent

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/trash"
)

func (a *Agent) newCaptures() trash.Captures {
	return trash.Captures{Trash: a.trash, Snapshots: a.snapshots, Volumes: func() []*corev1.PersistentVolume {
		if own := a.ownVolumes.Load(); own != nil {
			return own.List()
		}
		return nil
	}}
}
