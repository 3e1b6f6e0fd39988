package diagnosis

import (
	"fmt"
	"hash/crc32"

	corev1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/model/warning"
)

// unschedulable explains why the scheduler has found no node for a pod.
func (s *podRules) unschedulable(p *podGroup) *problem {
	out := &problem{
		cause:   finding.Unschedulable,
		title:   p.workload.name + " cannot be scheduled",
		unable:  "be scheduled",
		next:    "See why each node was rejected.",
		command: pods.of(p.pod).explain(),
	}
	findings := s.schedulingFindings(p.pod)
	first := finding.First(findings)
	switch {
	case len(findings) == 0:
		out.id = identify(out.cause, "scheduler", p.pod.Spec.SchedulerName)
		out.explanation = fmt.Sprintf("The scheduler %s has not handled pod %s.", p.pod.Spec.SchedulerName, p.pod.Name)
		out.next = "Check that this scheduler runs, or correct spec.schedulerName."
		out.command = pods.of(p.pod).describe()
	case first.Code == finding.MissingPVC:
		return missingClaim(p, first.Subject.Name)
	case first.Args.Fault == finding.NoNodes:
		out.id = identify(out.cause, "no nodes")
		out.explanation = "The cluster has no nodes."
		out.next = "Join a node to the cluster."
		out.command = forAdmin("muster token create")
	case first.Args.Nodes == 0:
		out.explanation = sentence(first.Args.Detail)
	default:
		s.explainRejections(out, p.pod, findings)
	}
	return out
}

// schedulingFindings returns why the scheduler has last rejected a pod, or nil if it has not.
func (s *scan) schedulingFindings(pod *corev1.Pod) []finding.Finding {
	message := condition(pod, corev1.PodScheduled).Message
	if message == "" {
		return nil
	}
	attached := s.attached(pod, "FailedScheduling", func(e *corev1.Event, _ finding.Finding) bool {
		return e.Message == warning.Truncate(message)
	})
	if attached != nil {
		return attached
	}
	return cause.OfScheduling(message)
}

func missingClaim(p *podGroup, name string) *problem {
	return &problem{
		id:    identify(finding.MissingPVC, p.pod.Namespace, name),
		cause: finding.MissingPVC,
		title: "PersistentVolumeClaim " + name + " is missing",
		explanation: fmt.Sprintf("The pods of %s cannot be scheduled, because they mount PersistentVolumeClaim %s, which does not exist.",
			p.workload.name, name),
		next:    "Create the PersistentVolumeClaim, or correct its name.",
		command: claims.in(p.pod.Namespace).list(),
	}
}

// explainRejections completes a problem with the reasons for which the scheduler has rejected the nodes.
func (s *podRules) explainRejections(out *problem, pod *corev1.Pod, findings []finding.Finding) {
	var last obstacle
	for _, f := range findings {
		if o := s.obstacleOf(pod, f.Args); o.stage > last.stage {
			last = o
		}
		if f.Args.Fault == finding.Cordoned {
			out.command = out.command.or(s.uncordon())
		}
	}
	out.id = last.id
	out.explainWith(advice.OfRejections(pod, findings))
}

// uncordon returns the action for the only cordoned node. Among several nodes, the user must choose.
func (s *podRules) uncordon() (c command) {
	for node := range each[corev1.Node](s.scan, nodes, "") {
		if node.Spec.Unschedulable {
			c = c.or(nodes.of(node).action(advice.Uncordon, "patch"))
		}
	}
	if len(c) > 1 {
		return nodes.in("").list()
	}
	return c
}

// obstacle is a reason for which the scheduler rejects nodes.
type obstacle struct {
	// stage is higher for a node that has passed more filters, so the highest stage is what finally stops a pod.
	stage int
	// id is the problem of all workloads that this obstacle stops. It is empty for one that depends on the workload.
	id string
}

func (s *podRules) obstacleOf(pod *corev1.Pod, why finding.Args) obstacle {
	shared := func(stage int, what ...string) obstacle {
		return obstacle{stage, identify(finding.Unschedulable, what...)}
	}
	switch why.Fault {
	case finding.NodeUnready, finding.OtherNode:
		return shared(1, "not ready")
	case finding.Cordoned:
		return shared(2, "cordoned")
	case finding.UntoleratedTaint:
		return shared(3, "taint", why.Key+": "+why.Value)
	case finding.NodeAffinity:
		return shared(4, "selector", advice.SelectorText(pod.Spec.NodeSelector), affinityHash(pod))
	case finding.InsufficientResource:
		return shared(5, why.Key, s.excess(pod, corev1.ResourceName(why.Key)))
	case finding.TooManyPods:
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
