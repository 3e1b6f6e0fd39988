package problems

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	resourcehelper "k8s.io/component-helpers/resource"
)

// unschedulable puts the scheduler's message into plain words.
func (s *podRules) unschedulable(p *patient) *problem {
	out := &problem{cause: "Unschedulable", title: p.workload.name + " cannot be scheduled", command: pods.of(p.pod).explain(),
		next: "See why each node was rejected."}
	message := condition(p.pod, corev1.PodScheduled).Message
	if message == "" {
		out.id = identify(out.cause, "scheduler", p.pod.Spec.SchedulerName)
		out.explanation = fmt.Sprintf("The scheduler %s has not handled pod %s.", p.pod.Spec.SchedulerName, p.pod.Name)
		out.next, out.command = "Check that this scheduler runs, or correct spec.schedulerName.", pods.of(p.pod).describe()
		return out
	}
	if name := between(message, `persistentvolumeclaim "`, `" not found`); name != "" {
		out.id, out.cause, out.title = identify("MissingPVC", p.pod.Namespace, name), "MissingPVC", "PersistentVolumeClaim "+name+" is missing"
		out.explanation = fmt.Sprintf("The pods of %s cannot be scheduled, because they mount PersistentVolumeClaim %s, which does not exist.", p.workload.name, name)
		out.next, out.command = "Create the PersistentVolumeClaim, or correct its name.", claims.in(p.pod.Namespace).list()
		return out
	}
	_, list, ok := strings.Cut(shorten(message, maxText), " nodes are available: ")
	if strings.HasPrefix(message, "0/0 ") || strings.HasPrefix(message, "no nodes available") {
		out.id = identify(out.cause, "no nodes")
		out.explanation, out.next, out.command = "The cluster has no nodes.", "Join a node to the cluster.", forAdmin("muster token create")
		return out
	}
	if !ok {
		out.explanation = sentence(message)
		return out
	}
	list, _, _ = strings.Cut(list, ". ") // What follows is about preemption.
	var reasons, steps []string
	var last obstacle
	for part := range strings.SplitSeq(strings.TrimSuffix(list, "."), ", ") {
		number, reason, _ := strings.Cut(part, " ")
		n, err := strconv.Atoi(number)
		if err != nil {
			out.explanation = sentence(list)
			return out
		}
		text, advice := rejection(p.pod, n, reason)
		reasons = append(reasons, count(n, "node")+" "+text)
		if advice != "" && !slices.Contains(steps, advice) {
			steps = append(steps, advice)
		}
		if o := s.obstacleOf(p.pod, reason); o.stage > last.stage {
			last = o
		}
	}
	out.id, out.explanation = last.id, "No node can run the pod: "+enumerate(reasons)+"."
	out.next = cmp.Or(strings.Join(steps[:min(len(steps), 2)], " "), out.next)
	return out
}

// obstacle is a reason for which the scheduler rejects nodes.
type obstacle struct {
	// stage is higher for a node that has passed more filters, so the highest stage is what finally stops a pod.
	stage int
	// id is the problem of all workloads that this obstacle stops. It is empty for one that depends on the workload.
	id string
}

func (s *podRules) obstacleOf(pod *corev1.Pod, reason string) obstacle {
	shared := func(stage int, what ...string) obstacle {
		return obstacle{stage, identify("Unschedulable", identify(what...))}
	}
	if name, ok := strings.CutPrefix(reason, "Insufficient "); ok {
		return shared(5, name, s.excess(pod, corev1.ResourceName(name)))
	}
	switch {
	case strings.HasSuffix(reason, "were not ready"), strings.HasSuffix(reason, "[NodeAffinity]"):
		return shared(1, "not ready")
	case strings.HasSuffix(reason, "were unschedulable"):
		return shared(2, "cordoned")
	case strings.Contains(reason, "untolerated taint {"):
		return shared(3, "taint", between(reason, "{", "}"))
	case strings.HasSuffix(reason, "node affinity/selector"):
		return shared(4, "selector", selectorText(pod.Spec.NodeSelector), affinityHash(pod))
	case reason == "Too many pods":
		return shared(5, "pods")
	}
	return obstacle{stage: 6}
}

// excess returns a pod's request if it is known to exceed the capacity of every node, which free capacity would not cure.
func (s *podRules) excess(pod *corev1.Pod, name corev1.ResourceName) string {
	request := resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})[name]
	excess := ""
	for node := range each[corev1.Node](s.scan, nodes, "") {
		if request.Cmp(node.Status.Allocatable[name]) <= 0 {
			return ""
		}
		excess = request.String()
	}
	return excess
}

// affinityHash identifies a pod's required node affinity, and is empty if there is none.
func affinityHash(pod *corev1.Pod) string {
	if pod.Spec.Affinity == nil || pod.Spec.Affinity.NodeAffinity == nil {
		return ""
	}
	required := pod.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(required.String())))
}

// rejection returns the scheduler's reason as a predicate for n nodes, and what to do about it.
func rejection(pod *corev1.Pod, n int, reason string) (text, advice string) {
	has, is, does := "have", "are", "do"
	if n == 1 {
		has, is, does = "has", "is", "does"
	}
	if name, ok := strings.CutPrefix(reason, "Insufficient "); ok {
		request := resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})[corev1.ResourceName(name)]
		if name == "cpu" {
			name = "CPU"
		}
		return fmt.Sprintf("%s too little free %s for its request of %s", has, name, &request), "Lower the pod's requests, or add a node with enough capacity."
	}
	switch {
	case strings.Contains(reason, "untolerated taint {"):
		return fmt.Sprintf("%s the taint %s", has, strings.Replace(strings.TrimSuffix(between(reason, "{", "}"), ": "), ": ", "=", 1)), "Add a toleration to the pod, or remove the taint."
	case strings.HasSuffix(reason, "node affinity/selector"):
		if len(pod.Spec.NodeSelector) > 0 && (pod.Spec.Affinity == nil || pod.Spec.Affinity.NodeAffinity == nil) {
			return does + " not match its nodeSelector " + selectorText(pod.Spec.NodeSelector), "Correct the nodeSelector, or label a node."
		}
		return does + " not match its node affinity", "Correct the node affinity, or label a node."
	case strings.HasSuffix(reason, "were unschedulable"):
		return is + " cordoned", "Uncordon a node, or add a node."
	case strings.HasSuffix(reason, "were not ready"):
		return is + " not ready", ""
	case reason == "Too many pods":
		return has + " reached the limit of pods", "Add a node."
	case strings.Contains(reason, "free ports"):
		return has + " its hostPort in use", "Remove the hostPort, or run fewer replicas."
	case strings.Contains(reason, "anti-affinity"):
		return is + " excluded by pod anti-affinity", "Relax the anti-affinity, run fewer replicas, or add a node."
	case strings.HasSuffix(reason, "[NodeAffinity]"):
		return is + " not the pod's designated node", ""
	}
	return strings.NewReplacer("node(s) didn't", does+" not", "node(s) did", does, "node(s) had", has, "node(s) unavailable", is+" unavailable", "node(s) ", "", "Pod's", "its").Replace(reason), ""
}

func selectorText(selector labels.Set) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(selector)) {
		pairs = append(pairs, key+"="+selector[key])
	}
	return shorten(strings.Join(pairs, ","), maxQuote)
}
