package admission

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/version"
)

// checkNodeFeatures rejects a pod-level resize that the pod's node does not support. It also keeps a new pod off
// an older agent that would ignore some of its fields, because unlike kubelet, that agent does not reject the pod.
func checkNodeFeatures(r *Request) error {
	switch pod, ok := r.Object.(*corev1.Pod); {
	case ok && r.Operation == Create:
		return r.requireFeatures(nodefeatures.Required(pod), pod.Spec.NodeName)
	case ok && r.Subresource == "resize" && !equality.Semantic.DeepEqual(pod.Spec.Resources, r.Old.(*corev1.Pod).Spec.Resources):
		return r.requireFeatures([]string{nodefeatures.PodResize}, pod.Spec.NodeName)
	}
	return nil
}

// admitBindingFeatures does the same for a Binding, which only the mutating phase sees.
func admitBindingFeatures(r *Request) error {
	binding, isBinding := r.Object.(*corev1.Binding)
	pod, ofPod := r.Parent.(*corev1.Pod)
	if !isBinding || !ofPod {
		return nil
	}
	return r.requireFeatures(nodefeatures.Required(pod), binding.Target.Name)
}

func (r *Request) requireFeatures(required []string, nodeName string) error {
	if len(required) == 0 || nodeName == "" {
		return nil
	}
	found, ok := r.View.Peek("nodes", "", nodeName)
	if !ok {
		return nil
	}
	node := &corev1.Node{}
	if err := node.Unmarshal(found.Value); err != nil {
		return fmt.Errorf("decode node %s: %w", nodeName, err)
	}
	switch missing := strings.Join(nodefeatures.Missing(required, node), ", "); {
	case missing == "":
	case r.Operation == Update:
		return r.deny(fmt.Sprintf("pod update requires features %s which are not available on node %q", missing, nodeName))
	case version.IsMuster(node.Status.NodeInfo.KubeletVersion):
		return r.deny(fmt.Sprintf("pod requires features %s which are not available on node %q; upgrade Muster on that node", missing, nodeName))
	}
	return nil
}
