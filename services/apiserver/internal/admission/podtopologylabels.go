package admission

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

// copyTopologyLabels copies the zone and region of a node to a new pod that names the node, or to
// a Binding, whose labels the pod then gets.
func copyTopologyLabels(r *Request) error {
	var name string
	var meta *metav1.ObjectMeta
	switch obj := r.Object.(type) {
	case *corev1.Pod:
		name, meta = obj.Spec.NodeName, &obj.ObjectMeta
	case *corev1.Binding:
		name, meta = obj.Target.Name, &obj.ObjectMeta
	}
	if r.Operation != Create || name == "" {
		return nil
	}
	// A precondition on each Node would let any status update of a Node fail a batch of bindings.
	found, ok := r.View.Peek("nodes", "", name)
	if !ok {
		return nil
	}
	var node metav1.PartialObjectMetadata
	if err := node.Unmarshal(labelsOnly.Append(nil, found.Value)); err != nil {
		return fmt.Errorf("decode node %s: %w", name, err)
	}
	for _, key := range []string{corev1.LabelTopologyZone, corev1.LabelTopologyRegion} {
		if value, ok := node.Labels[key]; ok {
			metav1.SetMetaDataLabel(meta, key, value)
		}
	}
	return nil
}

// labelsOnly selects an object's labels, so that a lookup for each pod does not decode the rest.
var labelsOnly = wire.Mask{wire.Metadata: {wire.Labels: {}}}
