package directory

import (
	"encoding/json"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
)

// The extended attributes of a volume's directory. Containers cannot see or change the trusted namespace. They only
// help to identify and restore the volume, so a file system without extended attributes has none.
const (
	claimAttribute   = "trusted.muster.claim"
	mountedAttribute = "trusted.muster.mounted"
)

// maxAttribute leaves some of the one block that ext4 has for a directory's attributes to its ACLs.
const maxAttribute = 2048

// SetClaim records the PVC, as NAMESPACE/NAME, that uses the volume.
func (d Driver) SetClaim(handle, claim string) {
	_ = unix.Setxattr(d.Path(handle), claimAttribute, []byte(claim), 0)
}

// Claim returns what SetClaim recorded, or an empty string.
func (d Driver) Claim(handle string) string { return string(d.attribute(handle, claimAttribute)) }

// MountedClaim is what a node remembers of a PVC, which is gone by the time its volume is deleted.
type MountedClaim struct {
	Labels      map[string]string `json:"labels,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
	// Size is in bytes.
	Size int64 `json:"size,omitempty"`
	// Ephemeral is true for a generic ephemeral volume, which is meant to end with its pod.
	Ephemeral    bool   `json:"ephemeral,omitempty"`
	StorageClass string `json:"storageClass,omitempty"`
}

// SetMountedClaim records the PVC of a volume that a pod mounts. It omits annotations, and then labels, that do not fit.
func (d Driver) SetMountedClaim(handle string, claim *corev1.PersistentVolumeClaim, ephemeral bool) {
	d.SetClaim(handle, claim.Namespace+"/"+claim.Name)
	m := MountedClaim{
		Labels:       claim.Labels,
		Annotations:  volumebinding.UserAnnotations(claim),
		Size:         claim.Status.Capacity.Storage().Value(),
		Ephemeral:    ephemeral,
		StorageClass: volumebinding.ClaimClass(claim),
	}
	for _, omit := range []*map[string]string{&m.Annotations, &m.Labels} {
		if len(m.encode()) > maxAttribute {
			*omit = nil
		}
	}
	_ = unix.Setxattr(d.Path(handle), mountedAttribute, m.encode(), 0)
}

func (m MountedClaim) encode() []byte {
	value, _ := json.Marshal(m) // It has only strings and numbers.
	return value
}

// MountedClaim returns what SetMountedClaim recorded, or the zero value.
func (d Driver) MountedClaim(handle string) (m MountedClaim) {
	_ = json.Unmarshal(d.attribute(handle, mountedAttribute), &m)
	return m
}

// CopyClaim gives a directory that will replace a volume the volume's records.
func (d Driver) CopyClaim(handle, dir string) {
	for _, name := range []string{claimAttribute, mountedAttribute} {
		if value := d.attribute(handle, name); len(value) > 0 {
			_ = unix.Setxattr(dir, name, value, 0)
		}
	}
}

func (d Driver) attribute(handle, name string) []byte {
	value := make([]byte, maxAttribute)
	n, err := unix.Getxattr(d.Path(handle), name, value)
	if err != nil {
		return nil
	}
	return value[:n]
}
