package admission

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/internal/model/nodefeatures"
)

// checkNodeFeatures rejects a pod-level resize that the pod's node does not support. It also keeps a new pod off
// an outdated agent, which could ignore some of its fields, and unlike kubelet does not reject the pod.
func checkNodeFeatures(r *Request) error {
	switch pod, ok := r.Object.(*corev1.Pod); {
	case ok && r.Operation == Create:
		return r.rejectOutdatedNode(pod.Spec.NodeName)
	case ok && r.Subresource == "resize" && !equality.Semantic.DeepEqual(pod.Spec.Resources, r.Old.(*corev1.Pod).Spec.Resources):
		return r.requirePodResize(pod.Spec.NodeName)
	}
	return nil
}

// admitBindingFeatures does the same for a Binding, which only the mutating phase sees.
func admitBindingFeatures(r *Request) error {
	binding, isBinding := r.Object.(*corev1.Binding)
	_, ofPod := r.Parent.(*corev1.Pod)
	if !isBinding || !ofPod {
		return nil
	}
	return r.rejectOutdatedNode(binding.Target.Name)
}

func (r *Request) rejectOutdatedNode(name string) error {
	if name == "" {
		return nil
	}
	found, ok := r.View.Peek("nodes", "", name)
	if !ok || !nodefeatures.MayBeOutdated(found.Value) {
		return nil
	}
	node, err := decodeNode(name, found.Value)
	if err != nil || !nodefeatures.Outdated(node) {
		return err
	}
	return r.deny(fmt.Sprintf("node %q runs a version of Muster before v0.6.0, and gets no new pods; upgrade Muster on that node", name))
}

func (r *Request) requirePodResize(name string) error {
	found, ok := r.View.Peek("nodes", "", name)
	if !ok {
		return nil
	}
	node, err := decodeNode(name, found.Value)
	if err != nil || slices.Contains(node.Status.DeclaredFeatures, nodefeatures.PodResize) {
		return err
	}
	return r.deny(fmt.Sprintf("pod update requires features %s which are not available on node %q", nodefeatures.PodResize, name))
}

func decodeNode(name string, encoded []byte) (*corev1.Node, error) {
	node := &corev1.Node{}
	if err := node.Unmarshal(encoded); err != nil {
		return nil, fmt.Errorf("decode node %s: %w", name, err)
	}
	return node, nil
}
