package volumebinding

import (
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// UserAnnotations returns the annotations that a PVC keeps when it is created again. Those of Kubernetes and Muster
// describe its former volume.
func UserAnnotations(claim *corev1.PersistentVolumeClaim) map[string]string {
	annotations := maps.Clone(claim.Annotations)
	maps.DeleteFunc(annotations, func(key, _ string) bool {
		domain, _, _ := strings.Cut(key, "/")
		return domain == "muster.io" || strings.HasSuffix(domain, ".kubernetes.io")
	})
	return annotations
}
