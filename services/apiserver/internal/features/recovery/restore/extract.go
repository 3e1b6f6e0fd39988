package restore

import (
	"cmp"
	"encoding/json"
	"iter"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// claimData is how to request a snapshot, and the volume that it was taken of.
type claimData struct {
	request request
	volume  *corev1.PersistentVolume
}

// extract adds what the state of a backup has of the namespace. The backups are passed newest first.
func (n *namespace) extract(view state.View, file string, summary *backup.Summary) error {
	b := plan.Backup{Name: file, Volumes: n.extractVolumes(view, summary.Server)}
	for e := range n.entries(view) {
		kind, ok := n.objects.Kinds().ByStoreResource(e.Key.Resource)
		if !ok {
			n.unknown = append(n.unknown, e.Key.Resource)
			continue
		}
		o, err := decode(kind, e)
		if err != nil {
			return status.Errorf(codes.Internal, "read %s from %s: %v", e.Key, file, err)
		}
		switch {
		case e.Key.Resource == "namespaces":
			o.SetName(n.into)
			b.Namespace = o
			n.found = n.found || n.saved.Claim == ""
		case kind.GVK.Group == volumebinding.SnapshotGroup: // A new VolumeSnapshot would capture the present data.
		// A Helm release names its namespace, so that uninstalling the copy would delete the original's objects.
		case n.saved.Copy && e.Key.Resource == "secrets" && o.Object["type"] == "helm.sh/release.v1":
		default:
			o.SetNamespace(n.into)
			o.SetName(cmp.Or(n.as, o.GetName()))
			b.Objects = append(b.Objects, o)
			n.found = true
		}
	}
	if n.copiesNamespace() {
		n.owned[file] = hostpaths.OwnedBy(view, n.saved.Namespace)
	}
	n.saved.Backups = append(n.saved.Backups, b)
	n.images[file] = savedImagesOf(view, summary.Server)
	n.taken[file] = summary.Time
	return nil
}

// entries yields the entries that the plan may need. Of older backups, those are only the PVCs, and the Secrets
// of a namespace that was deleted and created again.
func (n *namespace) entries(view state.View) iter.Seq[*state.Entry] {
	return func(yield func(*state.Entry) bool) {
		from := n.saved.Namespace
		claim := n.saved.Claim
		ns := stored.Get[corev1.Namespace](view, "namespaces", "", from)
		if ns == nil {
			return
		}
		older := slices.ContainsFunc(n.saved.Backups, plan.Backup.Usable)
		seen := slices.ContainsFunc(n.saved.Backups, func(b plan.Backup) bool {
			return b.Whole() && b.Namespace.GetUID() == ns.UID
		})
		for e := range view.All() {
			var wanted bool
			switch key := e.Key; {
			case key.Resource == "namespaces":
				wanted = key.Name == from
			case key.Namespace != from, key.Resource[0] == '_':
			case claim != "":
				wanted = key.Resource == claims && key.Name == claim
			default:
				earlierSecret := key.Resource == "secrets" && !seen
				wanted = !older || key.Resource == claims || earlierSecret
			}
			if wanted && !yield(e) {
				return
			}
		}
	}
}

// extractVolumes returns the namespace's volumes by plan.VolumeID, and remembers how to request their data.
func (n *namespace) extractVolumes(view state.View, server string) map[string]plan.Saved {
	saved := map[string]plan.Saved{}
	data := backup.Volumes(view, server)
	add := func(id string, r request, pv *corev1.PersistentVolume, restored bool) {
		if _, newer := n.data[r.Data.Snapshot]; !newer {
			n.data[r.Data.Snapshot] = claimData{request: r, volume: pv}
		}
		saved[id] = plan.Saved{
			Snapshot: r.Data.Snapshot,
			Place:    r.Data.Place,
			Taken:    r.Data.Taken,
			Size:     r.Data.Size,
			Restored: restored,
			Retained: pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain,
		}
	}
	for pv := range stored.List[corev1.PersistentVolume](view, volumes, "") {
		ref := pv.Spec.ClaimRef
		if ref == nil || ref.Namespace != n.saved.Namespace || volumebinding.LocalHost(pv) == "" {
			continue
		}
		// A PVC's owner can name any volume, but cannot set the volume's claimRef.
		claim := stored.Get[corev1.PersistentVolumeClaim](view, claims, ref.Namespace, ref.Name)
		if claim != nil && claim.Spec.VolumeName == pv.Name && ref.UID != "" && ref.UID != claim.UID {
			continue
		}
		if d, ok := data[pv.Spec.CSI.VolumeHandle]; ok {
			restored := pv.Annotations[plan.AnnotationRestoredFrom] != ""
			add(pv.Name, newRequest(n.config.Name, d, pv), pv, restored)
		}
	}
	for claim := range stored.List[corev1.PersistentVolumeClaim](view, claims, n.saved.Namespace) {
		if pending, ok := requestOf(view, string(claim.UID)); ok { // The backup was taken during a restore.
			pv := stored.Get[corev1.PersistentVolume](view, volumes, "", claim.Spec.VolumeName)
			again := request{Server: n.config.Name, Data: pending.Data, Reclaim: pending.Reclaim, Policy: pending.Policy}
			id := cmp.Or(claim.Spec.VolumeName, string(claim.UID))
			add(id, again, cmp.Or(pv, &corev1.PersistentVolume{}), true)
		}
	}
	return saved
}

func decode(kind *registry.Kind, e *state.Entry) (*plan.Object, error) {
	obj, err := objects.DecodeEntry(kind, e)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(obj)
	if err != nil {
		return nil, err
	}
	o := &plan.Object{}
	return o, o.UnmarshalJSON(text)
}
