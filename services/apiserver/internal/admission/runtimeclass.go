package admission

import (
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	nodev1 "k8s.io/api/node/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"
)

// runtimeClass applies the overhead and scheduling constraints of the pod's RuntimeClass.
func runtimeClass(r *Request) error {
	if r.Operation != Create {
		return nil
	}
	pod := r.Object.(*corev1.Pod)
	class, err := runtimeClassOf(r, pod)
	if err != nil || class == nil {
		return err
	}
	if o := class.Overhead; o != nil {
		if pod.Spec.Overhead != nil && !equality.Semantic.DeepEqual(o.PodFixed, pod.Spec.Overhead) {
			return r.deny("pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead")
		}
		pod.Spec.Overhead = o.PodFixed.DeepCopy()
	}
	if class.Scheduling == nil {
		return nil
	}
	selector := maps.Clone(class.Scheduling.NodeSelector)
	for key, value := range pod.Spec.NodeSelector {
		if want, ok := selector[key]; ok && want != value {
			return r.deny(fmt.Sprintf("conflict: runtimeClass.scheduling.nodeSelector[%s] = %s; pod.spec.nodeSelector[%s] = %s", key, want, key, value))
		}
		if selector == nil {
			selector = map[string]string{}
		}
		selector[key] = value
	}
	pod.Spec.NodeSelector = selector
	if len(pod.Spec.Tolerations)+len(class.Scheduling.Tolerations) > maxMergedTolerations {
		return r.deny(fmt.Sprintf("the pod and its RuntimeClass have more than %d tolerations", maxMergedTolerations))
	}
	pod.Spec.Tolerations = mergeTolerations(pod.Spec.Tolerations, class.Scheduling.Tolerations)
	return nil
}

func runtimeClassOf(r *Request, pod *corev1.Pod) (*nodev1.RuntimeClass, error) {
	name := ptr.Deref(pod.Spec.RuntimeClassName, "")
	if name == "" {
		return nil, nil
	}
	found, ok := r.View.Get("runtimeclasses.node.k8s.io", "", name)
	if !ok {
		return nil, r.deny(fmt.Sprintf("pod rejected: RuntimeClass %q not found", name))
	}
	class := &nodev1.RuntimeClass{}
	if err := class.Unmarshal(found.Value); err != nil {
		return nil, fmt.Errorf("decode runtime class %s: %w", name, err)
	}
	return class, nil
}

// checkOverhead rejects an overhead other than that of the runtime class.
func checkOverhead(r *Request) error {
	if r.Operation != Create {
		return nil
	}
	pod := r.Object.(*corev1.Pod)
	class, err := runtimeClassOf(r, pod)
	if err != nil {
		return err
	}
	if class == nil || class.Overhead == nil {
		if pod.Spec.Overhead != nil {
			return r.deny("pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead")
		}
		return nil
	}
	if !equality.Semantic.DeepEqual(class.Overhead.PodFixed, pod.Spec.Overhead) {
		return r.deny("pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead")
	}
	return nil
}
