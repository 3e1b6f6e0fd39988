package dockercompat

import (
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// Fills reports whether FillVolumes lists a mount path.
func (o Options) Fills(mountPath string) bool {
	return slices.ContainsFunc(o.FillVolumes, func(listed string) bool { return samePath(listed, mountPath) })
}

func samePath(a, b string) bool { return path.Join("/", a) == path.Join("/", b) }

// volumeAt returns the volume at a container's mount path, or nil.
func volumeAt(spec *corev1.PodSpec, c *corev1.Container, mountPath string) *corev1.Volume {
	mount := slices.IndexFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return samePath(m.MountPath, mountPath) })
	if mount < 0 {
		return nil
	}
	if i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == c.VolumeMounts[mount].Name }); i >= 0 {
		return &spec.Volumes[i]
	}
	// The volume comes from a StatefulSet's volumeClaimTemplates.
	return &corev1.Volume{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{}}
}

// fillProblem returns why the volume at a mount path cannot be filled, or "".
func fillProblem(spec *corev1.PodSpec, c *corev1.Container, mountPath string) string {
	switch v := volumeAt(spec, c, mountPath); {
	case v == nil:
		return "must be the mountPath of one of the container's volumeMounts"
	case v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ReadOnly, v.NFS != nil && v.NFS.ReadOnly:
		return "a read-only volume cannot be filled: set readOnly on the volumeMount instead"
	case v.PersistentVolumeClaim == nil && v.Ephemeral == nil && v.NFS == nil && v.EmptyDir == nil:
		return "only persistentVolumeClaim, ephemeral, nfs and emptyDir volumes can be filled"
	}
	return ""
}

// Owner is the owner of a volume's files.
type Owner struct{ UID, GID int64 }

// FileOwner returns the owner that Options.FileOwners gives the files of a pod's volume, if any.
func FileOwner(pod *corev1.Pod, volume string) (Owner, bool) {
	all, _ := DecodeOptions(pod.Annotations) // No container starts with invalid options.
	if len(all) == 0 {
		return Owner{}, false
	}
	owners, _ := fileOwners(all, &pod.Spec, nil)
	owner, ok := owners[volume]
	return owner, ok
}

// fileOwners returns the owners by volume name.
func fileOwners(all map[string]Options, spec *corev1.PodSpec, at *field.Path) (owners map[string]Owner, errs field.ErrorList) {
	owners = map[string]Owner{}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		byPath := all[c.Name].FileOwners
		for _, mountPath := range slices.Sorted(maps.Keys(byPath)) {
			if problem := addOwner(owners, volumeAt(spec, &c, mountPath), byPath[mountPath]); problem != "" {
				errs = append(errs, field.Invalid(at.Key(c.Name).Child("fileOwners").Key(short(mountPath)), short(byPath[mountPath]), problem))
			}
		}
	}
	return owners, errs
}

func addOwner(owners map[string]Owner, v *corev1.Volume, value string) (problem string) {
	if v == nil || (v.Secret == nil && v.ConfigMap == nil && v.Projected == nil) {
		return "the key must be the container's mountPath of a secret, configMap or projected volume"
	}
	user, group, _ := strings.Cut(value, ":")
	uid, userErr := strconv.ParseUint(user, 10, 31)
	gid, groupErr := strconv.ParseUint(group, 10, 31)
	if userErr != nil || groupErr != nil {
		return "must be UID:GID, as numbers from 0 to 2147483647"
	}
	owner := Owner{int64(uid), int64(gid)}
	if other, ok := owners[v.Name]; ok && other != owner {
		return "another mount gives this volume another owner: use a separate volume for each owner"
	}
	owners[v.Name] = owner
	return ""
}
