package agent

import (
	"os"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/pod/containerconfig"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
)

// imageVolumeTrash returns nil if the trash is disabled.
func (a *Agent) imageVolumeTrash() containerconfig.Trash {
	if a.cfg.TrashDays == 0 {
		return nil
	}
	return a.discardAsVolume
}

// discardAsVolume turns a directory into a local volume, and deletes that volume. A crash in between leaves an orphaned
// volume, which the trash lists too.
func (a *Agent) discardAsVolume(dir string, meta metav1.ObjectMeta) error {
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: meta}
	claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	class := &storagev1.StorageClass{Name: volumebinding.LocalClass}
	pv := volumebinding.NewLocal(claim, class, access.HostLabel(a.cfg.NodeName))
	local := localVolumes(a.cfg.DataDir)
	if err := os.MkdirAll(local.Dir, 0o711); err != nil {
		return err
	}
	if err := local.Install(dir, pv.Spec.CSI.VolumeHandle); err != nil {
		return err
	}
	return a.trash.Delete(pv)
}
