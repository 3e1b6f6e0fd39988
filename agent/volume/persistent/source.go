package persistent

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/csi"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/localdisk"
	"github.com/musterhq/muster/agent/volume/nfs"
	"github.com/musterhq/muster/internal/model/csimigration"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// The driver names that records use for non-CSI volumes.
const (
	localDriver    = "kubernetes.io/local-volume"
	hostPathDriver = "kubernetes.io/host-path"
	nfsDriver      = "kubernetes.io/nfs"
	imageDriver    = "kubernetes.io/image"
)

// source is the resolved source of a pod's volume.
type source struct {
	Driver string        `json:"driver"`
	Volume driver.Volume `json:"volume"`
	// Name and Claim are the names of the PersistentVolume and the PVC. Both are empty for an inline volume.
	Name  string `json:"name,omitempty"`
	Claim string `json:"claim,omitempty"`
	// Exclusive is true if only one pod may use the volume at a time.
	Exclusive bool `json:"exclusive,omitempty"`
	// Shared is true if several nodes may use the volume at a time.
	Shared bool `json:"shared,omitempty"`
	// SupportsFSGroup is true if the pod's fsGroup is applied to the files.
	SupportsFSGroup bool `json:"grouped,omitempty"`
	// GID is the value of the PersistentVolume's csi.GIDAnnotation.
	GID string `json:"gid,omitempty"`

	// namespace is that of the PVC.
	namespace string
	// deleting is true if the PVC is being deleted.
	deleting bool
	// claim is the PVC of a volume that is being mounted.
	claim *corev1.PersistentVolumeClaim
	// local is the PersistentVolume of a local volume.
	local *corev1.PersistentVolume
	// external is set instead of the other fields for a volume of an external CSI driver.
	external *csi.Spec
}

// id uniquely identifies the volume.
func (s source) id() string { return s.Driver + "^" + s.Volume.Handle }

// inline returns the source of a volume that is defined in the pod spec.
func inline(pod *corev1.Pod, v *corev1.Volume) (source, error) {
	switch {
	case v.NFS != nil:
		return source{Driver: nfsDriver, Volume: nfs.Volume(v.NFS.Server, v.NFS.Path, v.NFS.ReadOnly), Shared: true}, nil
	case v.Image != nil:
		return source{Driver: imageDriver, Volume: driver.Volume{Handle: v.Image.Reference, ReadOnly: true}, Shared: true}, nil
	case v.CSI != nil:
		return source{external: new(csi.Inline(pod, v))}, nil
	}
	pv, err := csimigration.InlineVolume(v, pod.Namespace)
	if pv == nil {
		return source{}, cmp.Or(err, errors.New("this kind of volume is not supported"))
	}
	return source{external: new(csi.Persistent(pv, "", pv.Spec.CSI.ReadOnly))}, nil
}

// unknownDriver is the error for a record that a newer version wrote.
func unknownDriver(name string) error {
	return fmt.Errorf("this version has no built-in volume driver %s", name)
}

// persistent returns the source of a PersistentVolume with a built-in driver.
func persistent(pv *corev1.PersistentVolume, readOnly, block bool) (source, error) {
	modes := pv.Spec.AccessModes
	s := source{
		Name: pv.Name, GID: pv.Annotations[csi.GIDAnnotation], Exclusive: len(modes) == 1 && modes[0] == corev1.ReadWriteOncePod,
		Shared: slices.Contains(modes, corev1.ReadWriteMany) || slices.Contains(modes, corev1.ReadOnlyMany),
	}
	switch from := pv.Spec.PersistentVolumeSource; {
	case from.CSI != nil:
		s.Driver, s.SupportsFSGroup, s.local = volumebinding.LocalDriver, true, pv
		s.Volume = driver.Volume{Handle: from.CSI.VolumeHandle, Attributes: from.CSI.VolumeAttributes, ReadOnly: from.CSI.ReadOnly}
		if pv.Annotations[PathAnnotation] != "" {
			s.Volume.Attributes = map[string]string{directory.Made: "true"}
		}
	case from.Local != nil:
		s.Driver, s.SupportsFSGroup = localDriver, !block
		s.Volume = localdisk.Volume(from.Local, block)
	case from.HostPath != nil:
		s.Driver = hostPathDriver
		s.Volume.Handle = from.HostPath.Path
		if from.HostPath.Type != nil {
			s.Volume.Attributes = map[string]string{hostPathType: string(*from.HostPath.Type)}
		}
	case from.NFS != nil:
		s.Driver, s.Volume = nfsDriver, nfs.Volume(from.NFS.Server, from.NFS.Path, from.NFS.ReadOnly)
	default:
		return s, fmt.Errorf("volumes of type %s are not supported; use a CSI driver for this storage", kindOf(from))
	}
	s.Volume.ReadOnly = s.Volume.ReadOnly || readOnly
	s.Volume.Options = options(pv)
	s.Volume.Size = pv.Spec.Capacity.Storage().Value()
	return s, nil
}

// options returns the mount options. The deprecated annotation takes precedence.
func options(pv *corev1.PersistentVolume) []string {
	if old := pv.Annotations[corev1.MountOptionAnnotation]; old != "" {
		return strings.Split(old, ",")
	}
	return pv.Spec.MountOptions
}

// kindOf names the field that is set.
func kindOf(s corev1.PersistentVolumeSource) string {
	v := reflect.ValueOf(s)
	for i := range v.NumField() {
		if !v.Field(i).IsNil() {
			name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
			return name
		}
	}
	return "unknown"
}
