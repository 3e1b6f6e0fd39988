package admission

import (
	"bytes"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
)

const writesToOriginal = "this namespace is a restored copy, and the pod could write to %.300s, which has the data of namespace %.63s: " +
	"mount another path or mount it read-only; if the original no longer uses the data, run `kubectl annotate namespace %s %s-`"

// checkRestoredCopy rejects a new pod of a restored copy that can write to the original's files.
func checkRestoredCopy(r *Request) error {
	pod, ok := r.Object.(*corev1.Pod)
	if !ok || r.Operation != Create {
		return nil
	}
	// The namespace is already a precondition of every creation in it.
	found, ok := r.View.Peek("namespaces", "", r.Namespace)
	if !ok || !bytes.Contains(found.Value, []byte(hostpaths.AnnotationOriginal)) {
		return nil
	}
	namespace := decodeFound[corev1.Namespace](found, true)
	if namespace == nil {
		return nil
	}
	written := append(poddata.Written(&pod.Spec), writtenThroughClaims(r, pod)...)
	for _, original := range hostpaths.OriginalPaths(namespace) {
		if slices.ContainsFunc(written, original.ReachedBy) {
			return r.deny(fmt.Sprintf(writesToOriginal, original, original.Namespace, r.Namespace, hostpaths.AnnotationOriginal))
		}
	}
	return nil
}

// writtenThroughClaims returns the host paths and NFS exports of a pod's writable PVCs. It omits a volume with a node
// affinity, because static local volumes often have the same path on different nodes.
func writtenThroughClaims(r *Request, pod *corev1.Pod) []poddata.Location {
	var locations []poddata.Location
	for _, l := range poddata.Of(&pod.Spec) {
		if l.Kind != poddata.Claim || !l.Writable {
			continue
		}
		claim := decodeFound[corev1.PersistentVolumeClaim](r.View.Peek("persistentvolumeclaims", r.Namespace, l.Name))
		if claim == nil {
			continue
		}
		pv := peekVolume(r, claim.Spec.VolumeName)
		if pv == nil || pv.Spec.NodeAffinity != nil {
			continue
		}
		if location, ok := hostpaths.LocationOf(pv); ok {
			locations = append(locations, location)
		}
	}
	return locations
}
