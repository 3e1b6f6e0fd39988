package agent

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/provisioner"
	"github.com/musterhq/muster/agent/volume/trash"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

func (a *Agent) newTrash() *trash.Trash {
	return trash.New(trash.Config{
		Local: localVolumes(a.cfg.DataDir), Node: a.cfg.NodeName, Days: a.cfg.TrashDays, Disk: runtime.DiskOf,
		Awaited: a.awaitedTrash, Orphans: a.unusedOrphans, Reserve: a.evictionReserve, Warn: a.warnOfLostTrash,
		Owed:   func(ctx context.Context) int64 { return a.snapshots.Space().Owed(ctx) },
		Logger: a.cfg.Logger.With("component", "trash"),
	})
}

// awaitedTrash returns the entries of the trash that this node's volumes wait for.
func (a *Agent) awaitedTrash() (ids []string, known bool) {
	own := a.ownVolumes.Load()
	if own == nil {
		return nil, false
	}
	for _, pv := range own.List() {
		from, _ := localvolume.SourceOf(pv)
		if from.Trash != "" && pv.DeletionTimestamp == nil {
			ids = append(ids, from.Trash)
		}
	}
	return ids, true
}

// unusedOrphans omits the volumes that pods still use, as they can after a restore of the cluster.
func (a *Agent) unusedOrphans(ctx context.Context) ([]string, error) {
	own, volumes := a.ownVolumes.Load(), a.volumes.Load()
	if own == nil || volumes == nil {
		return nil, status.Error(codes.Unavailable, "the agent is still starting")
	}
	orphans, err := provisioner.Orphans(ctx, a.client, localVolumes(a.cfg.DataDir), access.HostLabel(a.cfg.NodeName), own.List())
	return slices.DeleteFunc(orphans, func(handle string) bool { return volumes.InUse(volumebinding.LocalDriver, handle) }), err
}

func (a *Agent) warnOfLostTrash(e *trashv1.Entry, message string) {
	const reason = "TrashEvicted"
	a.localNode.recordEvent(corev1.EventTypeWarning, reason, message)
	if c := e.GetClaim(); c.GetName() != "" {
		meta := metav1.ObjectMeta{Namespace: c.GetNamespace(), Name: c.GetName(), UID: types.UID(c.GetUid())}
		a.recorder.Event(&corev1.PersistentVolumeClaim{ObjectMeta: meta}, corev1.EventTypeWarning, reason, "%s", message)
	}
}

// fillVolume gives a volume the data of its source on this node.
func (a *Agent) fillVolume(ctx context.Context, handle string, size int64, from localvolume.Source) error {
	switch {
	case from.Trash != "" && from.Copy:
		return a.snapshots.FillFrom(ctx, handle, size, func() (string, error) { return a.trash.Path(ctx, from.Trash) })
	case from.Trash != "":
		return a.trash.Restore(ctx, from.Trash, handle)
	}
	return a.snapshots.Fill(ctx, handle, size, from)
}
