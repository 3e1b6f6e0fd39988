package restore

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/instant"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// undeleteInUse revokes the deletion of the PVCs and PersistentVolumes that were still in use. The restore replaces pods,
// which would complete the deletion.
func (c Cluster) undeleteInUse(ctx context.Context, w writer) error {
	view := w.replica.Store().View()
	for claim := range stored.List[corev1.PersistentVolumeClaim](view, claims, "") {
		pv := stored.BoundVolume(view, claim)
		switch {
		case pv == nil:
			continue
		case claim.DeletionTimestamp == nil && pv.DeletionTimestamp == nil:
			continue
		case claim.DeletionTimestamp != nil && !held(view, claim):
			continue
		}
		c.report("PVC %s/%s: the PVC or its volume was Terminating but in use, and is no longer marked for deletion", claim.Namespace, claim.Name)
		claim.DeletionTimestamp = nil
		claim.DeletionGracePeriodSeconds = nil
		pv.DeletionTimestamp = nil
		pv.DeletionGracePeriodSeconds = nil
		if err := w.store(ctx, view, step{claim: claim, volume: pv}); err != nil {
			return err
		}
	}
	return nil
}

// held reports whether a pod keeps a deleted PVC in a namespace that stays.
func held(view state.View, claim *corev1.PersistentVolumeClaim) bool {
	if ns := stored.Get[corev1.Namespace](view, "namespaces", "", claim.Namespace); ns == nil || ns.DeletionTimestamp != nil {
		return false
	}
	for pod := range stored.List[corev1.Pod](view, "pods", claim.Namespace) {
		if volumebinding.Holds(pod, claim) {
			return true
		}
	}
	return false
}

// requestVolumes makes every local volume wait until a node is known to have its data. It returns the titles of the
// volumes that had data, but have no backup.
func (c Cluster) requestVolumes(ctx context.Context, w writer, server string, data map[string]backup.Volume) (lacking []string, err error) {
	pending, err := c.resume(ctx, w, server)
	if err != nil {
		return nil, err
	}
	view := w.replica.Store().View()
	for pv := range stored.List[corev1.PersistentVolume](view, volumes, "") {
		host := volumebinding.LocalHost(pv)
		if host == "" || pv.DeletionTimestamp != nil {
			continue
		}
		r, resumed := pending[pv.Name]
		if !resumed {
			r.Data = data[pv.Spec.CSI.VolumeHandle]
		} else if r.Original.UID != pv.UID {
			r.applyPolicy(pv)
		}
		r = originalRequest(server, r, pv)
		switch {
		case resumed:
		case r.hasBackup():
			c.report("%s: backed up at %s", r.title(), instant.Format(r.Data.Taken.UTC()))
		case pv.Annotations[localvolume.AnnotationPath] == "":
			c.report("%s: had no data at the time of the backup", r.title())
		default:
			c.report("%s: not in the backup; its data was on node %s", r.title(), host)
			lacking = append(lacking, r.title())
			if !backup.Excluded(view, pv) {
				c.reportLost(r.title())
			}
		}
		cancelPendingChanges(pv)
		var operations []*storev1.Operation
		if r.hasBackup() || searchable(pv) {
			localvolume.SetSource(pv, localvolume.Source{Backup: true})
			operations = r.put()
		}
		if err := w.store(ctx, view, step{volume: pv}, operations...); err != nil {
			return nil, err
		}
	}
	return lacking, nil
}

// resume takes over the restores that were pending in the backup. Each may have finished since, and its volume may have
// been used on any node. It deletes the requests that have a PersistentVolume, and returns them by the volume's name.
func (c Cluster) resume(ctx context.Context, w writer, server string) (map[string]request, error) {
	view := w.replica.Store().View()
	pending := map[string]request{}
	for r := range requests(view) {
		s, _ := locate(view, r)
		operations := r.remove()
		if r.hasBackup() && (s.volume != nil || s.claim != nil) {
			c.report("%s: continues an earlier restore from the backup of %s", r.title(), instant.Format(r.Data.Taken.UTC()))
		}
		switch {
		case !r.hasBackup():
		case s.volume != nil:
			pending[s.volume.Name] = r
		case s.claim != nil:
			r.Server = server
			r.Searched = c.NewMachines
			r.Original = ref{Name: volumebinding.LocalName(r.Claim.UID)}
			operations = r.put()
		}
		if err := w.apply(ctx, operations...); err != nil {
			return nil, err
		}
	}
	return pending, nil
}

// originalRequest returns the request for a volume of the backup, with the data and the former nodes of earlier.
func originalRequest(server string, earlier request, pv *corev1.PersistentVolume) request {
	placement := localvolume.PlacementOf(pv)
	r := newRequest(server, earlier.Data, pv)
	r.Original = ref{Name: pv.Name, UID: pv.UID}
	r.Epoch = placement.Epoch
	r.Former = earlier.Former
	for _, former := range placement.Former {
		r.Former = append(r.Former, former.Node)
	}
	if to := pv.Spec.ClaimRef; to != nil && to.UID != "" {
		r.Claim = ref{Namespace: to.Namespace, Name: to.Name, UID: to.UID}
	}
	return r
}

// searchable reports whether the nodes can be searched for a volume that has no backup. A volume that waits for a
// snapshot or a clone keeps waiting for that.
func searchable(pv *corev1.PersistentVolume) bool {
	source, waiting := localvolume.SourceOf(pv)
	return !waiting || source.Backup
}

// unusedTerm returns a failover term above those that nodes may have used since a backup with the term was. The clock
// makes the result differ when the same backup is restored again.
func unusedTerm(was int64) int64 { return max(was+1<<20, time.Now().UnixMilli()) }

// cancelPendingChanges cancels what was in progress at the time of the backup. The volume may have moved since, so that a
// former node has the newest data.
func cancelPendingChanges(pv *corev1.PersistentVolume) {
	delete(pv.Annotations, localvolume.AnnotationMoveTo)
	delete(pv.Annotations, localvolume.AnnotationPromote)
	delete(pv.Annotations, localvolume.AnnotationDataLost) // The node reports that again if it is still true.
	_, placed := pv.Annotations[localvolume.AnnotationPlacement]
	if placed || localvolume.PolicyOf(pv.Annotations).Standby {
		p := localvolume.PlacementOf(pv)
		next := localvolume.Placement{Epoch: p.Epoch, Standby: p.Standby, Optional: p.Optional, Term: unusedTerm(p.Term), Group: p.Group}
		localvolume.SetPlacement(pv, next)
	}
}
