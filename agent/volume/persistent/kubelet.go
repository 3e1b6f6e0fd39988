package persistent

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/musterhq/muster/agent/volume/localdisk"
)

// KubeletPath returns where kubelet would mount a pod's volume, relative to the pod's volumes
// directory. It is empty for volumes that kubelet does not mount there, and for unknown volumes.
func (s *Volumes) KubeletPath(podUID, volume string) string {
	r := s.record(mountKey{podUID, volume})
	if r == nil || localdisk.IsRaw(r.Volume) {
		return ""
	}
	switch name := cmp.Or(r.Name, volume); r.Driver {
	case hostPathDriver, imageDriver:
		return ""
	case localDriver, nfsDriver:
		return filepath.Join(strings.ReplaceAll(r.Driver, "/", "~"), name)
	default:
		return filepath.Join("kubernetes.io~csi", name, "mount")
	}
}
