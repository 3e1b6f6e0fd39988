package daemonset

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/numbering"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
)

const (
	// hashLabel identifies a pod's revision.
	hashLabel = appsv1.DefaultDaemonSetUniqueLabelKey
	// generationLabel identifies a pod's template generation, which the DaemonSet has in an annotation.
	generationLabel = "pod-template-generation"
)

// tolerated are the taints that all DaemonSet pods tolerate, so that they stay on failed nodes and start on
// nodes that are under pressure or cordoned.
var tolerated = []corev1.Taint{
	{Key: corev1.TaintNodeNotReady, Effect: corev1.TaintEffectNoExecute},
	{Key: corev1.TaintNodeUnreachable, Effect: corev1.TaintEffectNoExecute},
	{Key: corev1.TaintNodeDiskPressure, Effect: corev1.TaintEffectNoSchedule},
	{Key: corev1.TaintNodeMemoryPressure, Effect: corev1.TaintEffectNoSchedule},
	{Key: corev1.TaintNodePIDPressure, Effect: corev1.TaintEffectNoSchedule},
	{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule},
}

// tolerations returns the template's tolerations plus the defaults. A hostNetwork pod needs no pod network.
func tolerations(spec *corev1.PodSpec) []corev1.Toleration {
	taints := tolerated
	if spec.HostNetwork {
		taints = append(slices.Clone(taints), corev1.Taint{Key: corev1.TaintNodeNetworkUnavailable, Effect: corev1.TaintEffectNoSchedule})
	}
	out := slices.Clone(spec.Tolerations)
	for _, t := range taints {
		want := corev1.Toleration{Key: t.Key, Operator: corev1.TolerationOpExists, Effect: t.Effect}
		// Replace a matching toleration that has a time limit.
		if i := slices.IndexFunc(out, func(have corev1.Toleration) bool { return have.MatchToleration(&want) }); i >= 0 {
			out[i] = want
		} else {
			out = append(out, want)
		}
	}
	return out
}

// newPod builds the set's pod for a node. The pod's affinity names only that node, and the scheduler binds it
// after checking resources and ports.
func newPod(set *appsv1.DaemonSet, hash, node string) *corev1.Pod {
	pod := podcontrol.NewPod(set, kind, &set.Spec.Template)
	metav1.SetMetaDataLabel(&pod.ObjectMeta, hashLabel, hash)
	if generation, ok := set.Annotations[appsv1.DeprecatedTemplateGeneration]; ok {
		metav1.SetMetaDataLabel(&pod.ObjectMeta, generationLabel, generation)
	}
	if scheme := numbering.Of(set, nil); scheme != nil {
		scheme.AssignNode(pod, node)
	}
	pod.Spec.Tolerations = tolerations(&pod.Spec)
	if pod.Spec.Affinity == nil {
		pod.Spec.Affinity = &corev1.Affinity{}
	}
	if pod.Spec.Affinity.NodeAffinity == nil {
		pod.Spec.Affinity.NodeAffinity = &corev1.NodeAffinity{}
	}
	pod.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution = &corev1.NodeSelector{
		NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchFields: []corev1.NodeSelectorRequirement{
			{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpIn, Values: []string{node}},
		}}},
	}
	return pod
}

// nodeOf returns the node that a pod is bound or pinned to, or "".
func nodeOf(pod *corev1.Pod) string {
	if pod.Spec.NodeName != "" {
		return pod.Spec.NodeName
	}
	a := pod.Spec.Affinity
	if a == nil || a.NodeAffinity == nil || a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return ""
	}
	for _, term := range a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms {
		for _, field := range term.MatchFields {
			if field.Key == metav1.ObjectNameField && field.Operator == corev1.NodeSelectorOpIn && len(field.Values) == 1 {
				return field.Values[0]
			}
		}
	}
	return ""
}
