package autobackup

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/volumerepo"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/restore"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// volume is a PersistentVolume or a host path as backups see it, or a PVC that has data but no PersistentVolume, and so no name.
type volume struct {
	name, namespace, claim string
	// handle is empty unless the volume is local and keeps its backups.
	handle string
	// host is the hostname label in the volume's node affinity, and node is nil if that Node does not exist.
	host string
	node *corev1.Node
	// unused is set until the node has created the volume's directory.
	unused bool
	// released is set once the PVC is gone. Another PVC may then have the same name.
	released bool
	// skipped is the state of a volume that is not backed up, and reason explains it.
	skipped backupv1.VolumeState
	reason  string
	// lost is why the node has lost the data, or "".
	lost string
	// awaited is the backup that a pending restore sends to the volume.
	awaited backup.Volume
	// hostPath and nodeName are set for a host path, and workloads if they were looked up.
	hostPath, nodeName string
	workloads          []string
}

// title names the volume in messages.
func (v volume) title() string {
	if v.claim == "" || v.released {
		return v.name
	}
	return v.namespace + "/" + v.claim
}

// each decodes the stored objects of a resource.
func each[T any, P interface {
	*T
	Unmarshal(data []byte) error
}](view state.View, resource string, do func(P)) {
	for e := range view.List(resource, "") {
		object := P(new(T))
		if object.Unmarshal(e.Value()) == nil { // The API server encoded it, and checksums guard it.
			do(object)
		}
	}
}

// volumesIn returns everything that a backup considers.
func volumesIn(view state.View) []volume {
	return append(persistentVolumesIn(view), decidedHostPaths(view, hostpaths.PoliciesIn(view))...)
}

// persistentVolumesIn returns all PersistentVolumes, and the PVCs whose data is elsewhere, ordered by PVC.
func persistentVolumesIn(view state.View) (volumes []volume) {
	if view.Count("persistentvolumes", "")+view.Count("persistentvolumeclaims", "") == 0 {
		return nil
	}
	awaited := restore.Awaited(view)
	nodes := map[string]*corev1.Node{}
	// A node can change its labels, and the node of a volume gets the key of the volume's repository.
	each(view, "nodes", func(n *corev1.Node) {
		if host, own := enrollment.HostOf(view, n.Name); own {
			nodes[host] = n
		}
	})
	ephemeral := map[string]bool{} // by the names of the PVC and its volume
	each(view, "persistentvolumeclaims", func(c *corev1.PersistentVolumeClaim) {
		if owner := metav1.GetControllerOfNoCopy(c); owner != nil && owner.APIVersion == "v1" && owner.Kind == "Pod" {
			ephemeral[c.Namespace+"/"+c.Name+"/"+c.Spec.VolumeName] = true
		}
		if v, ok := withoutVolume(view, c, awaited[c.UID]); ok {
			volumes = append(volumes, v)
		}
	})
	decided := sync.OnceValue(func() map[string]bool { return decidedDirectories(view) })
	each(view, "persistentvolumes", func(pv *corev1.PersistentVolume) {
		v := classify(pv, nodes, ephemeral).awaiting(awaited[pv.UID])
		if dir := poddata.DirectoryOf(pv); dir != "" && v.skipped == backupv1.VolumeState_VOLUME_STATE_UNPROTECTED {
			v = v.asDirectory(dir, decided()[pv.Name])
		}
		volumes = append(volumes, v)
	})
	slices.SortFunc(volumes, func(a, b volume) int {
		return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.claim, b.claim), cmp.Compare(a.name, b.name))
	})
	return volumes
}

// withoutVolume returns a PVC that has no PersistentVolume, but has data in a backup or on a node.
func withoutVolume(view state.View, claim *corev1.PersistentVolumeClaim, awaited backup.Volume) (volume, bool) {
	if _, ok := view.Get(state.Key{Resource: "persistentvolumes", Name: claim.Spec.VolumeName}); ok {
		return volume{}, false
	}
	v := volume{namespace: claim.Namespace, claim: claim.Name, skipped: backupv1.VolumeState_VOLUME_STATE_UNPROTECTED}
	switch {
	case awaited.Snapshot != "":
		v = v.awaiting(awaited)
	case metav1.HasAnnotation(claim.ObjectMeta, volumebinding.AnnotationBindCompleted):
		v.reason = "PersistentVolume " + claim.Spec.VolumeName + " does not exist"
		if claim.Spec.VolumeName == volumebinding.LocalName(claim.UID) {
			v.handle = claim.Spec.VolumeName // Its last backup may be the only copy.
		}
	case volumebinding.Restores(claim):
		v.reason = "the PVC waits for a restore that was not requested: run `muster backup restore`"
	}
	return v, v.reason != ""
}

// awaiting returns the volume as one that waits for a backup, if there is one.
func (v volume) awaiting(data backup.Volume) volume {
	if data.Snapshot != "" {
		v.awaited = data
		v.skipped = backupv1.VolumeState_VOLUME_STATE_PENDING
		v.reason = "waiting for a restore: keep " + data.Location + "/" + data.Repository + ", which may have the only copy of the data"
	}
	return v
}

// classify decides whether a volume is backed up.
func classify(pv *corev1.PersistentVolume, nodes map[string]*corev1.Node, ephemeral map[string]bool) volume {
	const unprotected = backupv1.VolumeState_VOLUME_STATE_UNPROTECTED
	v := volume{name: pv.Name, host: volumebinding.LocalHost(pv), unused: pv.Annotations[localvolume.AnnotationPath] == ""}
	if ref := pv.Spec.ClaimRef; ref != nil {
		v.namespace = ref.Namespace
		v.claim = ref.Name
	}
	v.released = pv.Status.Phase == corev1.VolumeReleased
	skip := func(as backupv1.VolumeState, format string, args ...any) volume {
		v.skipped = as
		v.reason = fmt.Sprintf(format, args...)
		return v
	}
	switch {
	case localvolume.PolicyOf(pv.Annotations).SkipBackup:
		return skip(backupv1.VolumeState_VOLUME_STATE_EXCLUDED, "the PersistentVolume has the annotation %s=false", localvolume.AnnotationBackup)
	case ephemeral[v.title()+"/"+v.name] && pv.Annotations[localvolume.AnnotationBackup] != "true":
		return skip(backupv1.VolumeState_VOLUME_STATE_EXCLUDED, "the volume is ephemeral: it is deleted with its pod")
	case v.host == "":
		return skip(unprotected, "%s volumes are not backed up, only those of the provisioner %s", typeOf(pv), volumebinding.LocalProvisioner)
	case !volumerepo.ValidHandle(pv.Spec.CSI.VolumeHandle):
		return skip(unprotected, "the volume handle %.100q cannot name a repository", pv.Spec.CSI.VolumeHandle)
	}
	v.handle = pv.Spec.CSI.VolumeHandle
	v.node = nodes[v.host]
	v.lost = localvolume.DataLost(pv)
	if v.released && pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete {
		return skip(backupv1.VolumeState_VOLUME_STATE_EXCLUDED, "the volume is being deleted with its PVC")
	}
	if _, waiting := localvolume.SourceOf(pv); waiting {
		return skip(backupv1.VolumeState_VOLUME_STATE_PENDING, "the volume is waiting for its data")
	}
	return v
}

func typeOf(pv *corev1.PersistentVolume) string {
	spec := pv.Spec
	switch {
	case spec.CSI != nil:
		return "CSI (" + spec.CSI.Driver + ")"
	case spec.HostPath != nil:
		return "hostPath"
	case spec.NFS != nil:
		return "NFS"
	case spec.Local != nil:
		return "static local"
	}
	return "external"
}

// groupsIn returns the volumes to back up. Volumes of one pod are in the same group, and so on one node.
func groupsIn(view state.View, volumes []volume) [][]volume {
	volumes = slices.DeleteFunc(slices.Clone(volumes), func(v volume) bool { return v.reason != "" })
	if len(volumes) == 0 {
		return nil
	}
	volumeOf := boundVolumes(view)
	users := usersIn(view, volumeOf)
	return localvolume.Partition(volumes, func(v volume) (links []string) {
		for _, pod := range v.usersAmong(users, volumeOf) {
			links = append(links, v.host+"/"+pod)
		}
		return links
	})
}

// boundVolumes returns the volume that each PVC names, by the PVC's namespace and name.
func boundVolumes(view state.View) map[string]string {
	volumeOf := map[string]string{}
	each(view, "persistentvolumeclaims", func(c *corev1.PersistentVolumeClaim) {
		volumeOf[c.Namespace+"/"+c.Name] = c.Spec.VolumeName
	})
	return volumeOf
}

// usersAmong selects the volume's pods from the result of usersIn.
func (v volume) usersAmong(users map[string][]string, volumeOf map[string]string) []string {
	// Both sides must agree: a released volume still names its former PVC, and a PVC may name any volume.
	if claim := v.namespace + "/" + v.claim; volumeOf[claim] == v.name {
		return slices.Concat(users[v.handle], users[claim])
	}
	return users[v.handle]
}

// usersIn returns the pods that have not terminated, by the namespace and name of each of their PVCs, and by the handle
// of each of their included host paths.
func usersIn(view state.View, volumeOf map[string]string) map[string][]string {
	users := map[string][]string{}
	policies := hostpaths.PoliciesIn(view)
	each(view, "pods", func(pod *corev1.Pod) {
		if podstate.Terminal(pod) {
			return
		}
		user := pod.Namespace + "/" + pod.Name
		dirs := poddata.HostDataOf(pod)
		for _, name := range volumebinding.ClaimNames(pod) {
			claim := pod.Namespace + "/" + name
			users[claim] = append(users[claim], user)
			var pv corev1.PersistentVolume
			if len(policies) == 0 || !load(view, "persistentvolumes", volumeOf[claim], &pv) {
				continue
			}
			if dir := poddata.DirectoryOf(&pv); dir != "" {
				dirs = append(dirs, dir)
			}
		}
		for _, handle := range policies.HandlesOf(pod.Spec.NodeName, dirs) {
			users[handle] = append(users[handle], user)
		}
	})
	return users
}

// unreachable returns why a volume's node cannot be called, or nil.
func (v volume) unreachable() error {
	if v.node == nil {
		return fmt.Errorf("node %s does not exist", v.host)
	}
	if nodestate.Unreachable(v.node) {
		return fmt.Errorf("node %s is unreachable", v.node.Name)
	}
	return nil
}
