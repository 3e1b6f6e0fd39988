package advice

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	resourcehelper "k8s.io/component-helpers/resource"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/text/clip"
)

// OfRejections explains why the scheduler has rejected each group of nodes.
func OfRejections(pod *corev1.Pod, findings []finding.Finding) Cause {
	var reasons, steps []string
	for _, f := range findings {
		text, next := rejection(pod, f.Args)
		reasons = append(reasons, Count(f.Args.Nodes, "node")+" "+text)
		if next != "" && !slices.Contains(steps, next) {
			steps = append(steps, next)
		}
	}
	return Cause{
		Code:        finding.Unschedulable,
		Explanation: "No node can run the pod: " + Enumerate(reasons) + ".",
		Next:        cmp.Or(strings.Join(steps[:min(len(steps), 2)], " "), "See why each node was rejected."),
	}
}

// rejection returns the scheduler's reason as a predicate for its nodes, and what to do about it.
func rejection(pod *corev1.Pod, why finding.Args) (text, next string) {
	verb := func(singular, plural string) string {
		if why.Nodes == 1 {
			return singular
		}
		return plural
	}
	has := verb("has", "have")
	is := verb("is", "are")
	switch why.Fault {
	case finding.InsufficientResource:
		name := why.Key
		request := resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})[corev1.ResourceName(name)]
		if name == "cpu" {
			name = "CPU"
		}
		return fmt.Sprintf("%s too little free %s for its request of %s", has, name, &request), "Lower the pod's requests, or add a node with enough capacity."
	case finding.UntoleratedTaint:
		if why.Key == corev1.TaintNodeDiskPressure { // The node would reject a pod that tolerates the taint.
			return has + " the condition DiskPressure", "Free disk space on the node. By default, the condition clears 5 minutes later."
		}
		return has + " the taint " + strings.TrimSuffix(why.Key+"="+why.Value, "="), "Add a toleration to the pod, or remove the taint."
	case finding.NodeAffinity:
		mismatch := verb("does", "do") + " not match its "
		if len(pod.Spec.NodeSelector) > 0 && (pod.Spec.Affinity == nil || pod.Spec.Affinity.NodeAffinity == nil) {
			return mismatch + "nodeSelector " + SelectorText(pod.Spec.NodeSelector), "Correct the nodeSelector, or label a node."
		}
		return mismatch + "node affinity", "Correct the node affinity, or label a node."
	case finding.Cordoned:
		return is + " cordoned", "Uncordon a node, or add a node."
	case finding.NodeUnready:
		return is + " not ready", ""
	case finding.TooManyPods:
		return has + " reached the limit of pods", "Add a node."
	case finding.HostPortInUse:
		return has + " its hostPort in use", "Remove the hostPort, or run fewer replicas."
	case finding.AntiAffinity:
		return is + " excluded by pod anti-affinity", "Relax the anti-affinity, run fewer replicas, or add a node."
	case finding.OtherNode:
		return is + " not the pod's designated node", ""
	}
	return cause.Predicate(why.Detail, why.Nodes), ""
}

// SelectorText returns a selector as sorted pairs.
func SelectorText(selector labels.Set) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(selector)) {
		pairs = append(pairs, key+"="+selector[key])
	}
	return clip.Ellipsis(strings.Join(pairs, ","), maxQuote)
}
