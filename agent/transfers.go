package agent

import (
	"path/filepath"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/agent/volume/transfer"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
)

func (a *Agent) newTransfers() *transfer.Service {
	return transfer.New(transfer.Config{
		Host: access.HostLabel(a.cfg.NodeName), Local: localVolumes(a.cfg.DataDir), API: persistent.NewAPI(a.client),
		Replicas: a.replicas.Node, Locked: volumeMounts{a}.Locked, Capture: a.snapshots.Capture, Write: a.snapshots.Space().Write,
		PodsDir: filepath.Join(a.cfg.DataDir, "pods"), Wake: a.retryMounts, Exchange: a.trash.Exchange, Keeps: a.trash.Keeps,
	})
}

// retryMounts lets the pods of a volume's PVC retry their mounts.
func (a *Agent) retryMounts(pv *corev1.PersistentVolume) {
	claim := pv.Spec.ClaimRef
	for _, pod := range a.pods.List() {
		if pod.Namespace == claim.Namespace && slices.Contains(volumebinding.ClaimNames(pod), claim.Name) {
			a.manager.Load().Resync(string(pod.UID))
		}
	}
}
