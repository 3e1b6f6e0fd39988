package admission

import (
	"bytes"
	"fmt"
	"iter"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
)

const leftBehind = "%s keeps data in the host path %.200q, which stays on the machine of node %s: a pod on another node starts without that data"

// inheritExpected tells a new pod's node which of its host paths had data before the cluster was restored.
func inheritExpected(r *Request) error {
	pod, ok := r.Object.(*corev1.Pod)
	if !ok || r.Operation != Create || !slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.HostPath != nil }) {
		return nil
	}
	found, ok := r.View.Peek("namespaces", "", r.Namespace)
	if !ok || !bytes.Contains(found.Value, []byte(poddata.AnnotationExpected)) {
		return nil
	}
	r.View.Depend(found)
	if namespace := decodeFound[corev1.Namespace](found, true); namespace != nil {
		poddata.SetExpected(&pod.ObjectMeta, poddata.Needed(poddata.ExpectedBy(namespace), poddata.Mounts(&pod.Spec)))
	}
	return nil
}

// expectBackedUp guards the host paths of a machine that rejoins after its Node was deleted, as after a reinstallation.
func expectBackedUp(r *Request) error {
	node, ok := r.Object.(*corev1.Node)
	if !ok || r.Operation != Create {
		return nil
	}
	if all := hostpaths.BackedUp(sourceOf(r), node.Name); len(all) > 0 {
		poddata.SetExpected(&node.ObjectMeta, all)
	}
	return nil
}

func sourceOf(r *Request) hostpaths.Source {
	return func(resource string) iter.Seq[[]byte] {
		return func(yield func([]byte) bool) {
			for found := range r.View.List(resource, "") {
				if !yield(found.Value) {
					return
				}
			}
		}
	}
}

// warnOfHostPaths names the data that the cluster loses with a Node.
func warnOfHostPaths(r *Request, node string) {
	uses := slices.DeleteFunc(hostpaths.Uses(sourceOf(r)), func(u hostpaths.Use) bool { return u.Node != node })
	for _, u := range uses[:min(len(uses), maxHeld)] {
		r.Warn(fmt.Sprintf(leftBehind, u.Workload(), u.Path, node))
	}
}

// warnOfDrain names the data that a pod leaves behind on a cordoned node.
func warnOfDrain(r *Request, pod *corev1.Pod) {
	paths := poddata.HostDataOf(pod)
	for _, l := range poddata.Of(&pod.Spec) {
		if l.Kind != poddata.Claim || !l.Writable {
			continue
		}
		claim := decodeFound[corev1.PersistentVolumeClaim](r.View.Peek("persistentvolumeclaims", pod.Namespace, l.Name))
		if claim == nil {
			continue
		}
		// With a node affinity, the pod waits for its node instead.
		if pv := peekVolume(r, claim.Spec.VolumeName); poddata.DirectoryOf(pv) != "" && pv.Spec.NodeAffinity == nil {
			paths = append(paths, poddata.DirectoryOf(pv))
		}
	}
	if len(paths) == 0 {
		return
	}
	node := decodeFound[corev1.Node](r.View.Peek("nodes", "", pod.Spec.NodeName))
	if node == nil || !node.Spec.Unschedulable {
		return
	}
	for _, path := range paths[:min(len(paths), maxHeld)] {
		r.Warn(fmt.Sprintf(leftBehind, "pod "+pod.Namespace+"/"+pod.Name, path, node.Name))
	}
}
