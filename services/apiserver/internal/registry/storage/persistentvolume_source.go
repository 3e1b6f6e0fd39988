package storage

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
)

// keepSource keeps a volume waiting for its snapshot or clone when a client replaces the annotations with those of a
// manifest. Only an update that removes no other annotation, as the node's does, ends the wait. The wait for a backup
// depends on its request, so restore.Guard keeps that.
func keepSource(obj, old *corev1.PersistentVolume) {
	source, waiting := localvolume.SourceOf(old)
	if _, kept := obj.Annotations[localvolume.AnnotationSource]; kept || !waiting || source.Backup {
		return
	}
	for key := range old.Annotations {
		if _, kept := obj.Annotations[key]; !kept && key != localvolume.AnnotationSource {
			localvolume.SetSource(obj, source)
			return
		}
	}
}
