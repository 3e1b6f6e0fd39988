package problems

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/workload"
)

// space holds the pods of a namespace.
type space struct {
	pods index
	// templates has the workloads by the labels of their pod templates. It is built on demand.
	templates *index
	// ready counts the working pods by workload name. It is built on demand.
	ready map[string]int
}

// member is a pod, or the pod template of a workload.
type member struct {
	Item
	// problem is why a pod does not work.
	problem *problem
}

func (m *member) works() bool { return m.problem == nil && m.Summary().Health == healthy }

// symptom is what a pod's status shows. Explaining it may need events, so that is done once for all pods of a
// workload that have the same symptom.
type symptom struct {
	name      string
	since     time.Time
	container *corev1.ContainerStatus
	// explain returns nil if the symptom is harmless.
	explain func(*scan, *patient) *problem
	// over is set if the symptom does not keep the workload from working: its pod was deleted or has recovered.
	over bool
}

// patient is the oldest of a workload's pods with one symptom.
type patient struct {
	symptom
	pod      *corev1.Pod
	workload ref
	members  []*member
	// found is the diagnosis, which may have been merged into that of another workload.
	found *problem
}

// pods diagnoses the pods of each namespace. It decodes only those that are unhealthy or were restarted.
func (s *scan) pods() {
	var current *space
	var order []string
	for item := range s.source.Items(pods.resource, s.namespace) {
		summary := item.Summary()
		if current == nil || summary.Namespace != order[len(order)-1] {
			current = &space{}
			s.spaces[summary.Namespace], order = current, append(order, summary.Namespace)
		}
		if summary.Health != inactive {
			current.pods.members = append(current.pods.members, member{Item: item})
		}
	}
	for _, namespace := range order {
		s.podsOf(s.spaces[namespace])
	}
}

func (s *scan) podsOf(space *space) {
	type key struct {
		workload ref
		symptom  string
		over     bool
	}
	byKey, restarted := map[key]*patient{}, s.now.Add(-2*recently).Unix()
	var patients []*patient
	for i := range space.pods.members {
		m := &space.pods.members[i]
		if summary := m.Summary(); summary.Health == healthy && summary.Restarted < restarted {
			continue
		}
		pod := as[corev1.Pod](m.Object())
		if pod == nil {
			continue
		}
		if m.problem = s.externalCause(pod); m.problem != nil {
			s.blame(m.problem, pods.of(pod))
			s.blame(m.problem, workloadOf(pod))
		} else if found := s.symptomOf(pod); found.explain != nil {
			k := key{workloadOf(pod), found.name, found.over}
			p := byKey[k]
			if p == nil {
				p = &patient{symptom: found, pod: pod, workload: k.workload}
				byKey[k], patients = p, append(patients, p)
			} else if found.since.Before(p.since) {
				p.symptom, p.pod = found, pod
			}
			p.members = append(p.members, m)
		}
	}
	for _, p := range patients {
		s.reportPatient(p)
	}
	for _, p := range patients {
		found := p.members[0].problem
		if found == nil {
			continue
		}
		if space.readyPods(p.workload) == 0 {
			found.health = failing
		}
		if found == p.found && found.cause != nodeNotReady {
			s.blameRollout(found, p)
		}
	}
}

func (s *scan) reportPatient(p *patient) {
	found := p.explain(s, p)
	if found == nil {
		return
	}
	p.found, found.subject, found.since = found, p.workload, p.since
	found.id = cmp.Or(found.id, identify(p.name, p.workload.kind.name, p.workload.namespace, p.workload.name))
	found = s.report(found)
	for _, m := range p.members {
		s.blame(found, ref{pods, p.pod.Namespace, m.Summary().Name})
		if !p.over {
			m.problem = found
		}
	}
}

// readyPods returns the number of a workload's pods that work.
func (sp *space) readyPods(w ref) int {
	if sp.ready == nil {
		sp.ready = map[string]int{}
		for i := range sp.pods.members {
			if m := &sp.pods.members[i]; m.works() {
				pod := m.Summary()
				sp.ready[pod.OwnerName]++
				if cut := strings.LastIndexByte(pod.OwnerName, '-'); cut > 0 && (pod.OwnerKind == "ReplicaSet" || pod.OwnerKind == jobs.name) {
					sp.ready[pod.OwnerName[:cut]]++
				}
			}
		}
	}
	return sp.ready[w.name]
}

func workloadOf(pod *corev1.Pod) ref {
	name, owner := workload.Of(pod)
	if name == pods.name {
		return pods.of(pod)
	}
	group, _, _ := strings.Cut(metav1.GetControllerOfNoCopy(pod).APIVersion, "/")
	if name == "Rollout" {
		group = "argoproj.io"
	} else if group == "v1" {
		group = ""
	}
	resource, _ := apimeta.UnsafeGuessKindToResource(schema.GroupVersionKind{Group: group, Kind: name})
	return ref{kind{name, resource.GroupResource().String()}, pod.Namespace, owner}
}

// externalCause returns the problem of a node or a PVC that explains a pod's state.
func (s *scan) externalCause(pod *corev1.Pod) *problem {
	node := s.troubled[pod.Spec.NodeName]
	switch {
	case node != nil && node.cause == nodeNotReady && pod.Status.Phase != corev1.PodFailed,
		node != nil && (node.cause == nodeNotReady || node.cause == nodePressure) && pod.Status.Reason == "Evicted",
		node != nil && node.cause == podNetworkBroken && pod.Status.Phase == corev1.PodRunning && !pod.Spec.HostNetwork && !podstate.Ready(pod):
		return node
	case pod.Status.Phase != corev1.PodPending || pod.DeletionTimestamp != nil:
		return nil
	}
	for _, v := range pod.Spec.Volumes {
		name := pod.Name + "-" + v.Name
		if v.PersistentVolumeClaim != nil {
			name = v.PersistentVolumeClaim.ClaimName
		} else if v.Ephemeral == nil {
			continue
		}
		if p := s.blamed[ref{claims, pod.Namespace, name}]; p != nil {
			p.health = failing
			return p
		}
	}
	return s.awaitedNode(pod)
}

func (s *scan) symptomOf(pod *corev1.Pod) symptom {
	scheduled := condition(pod, corev1.PodScheduled)
	since := latest(pod.CreationTimestamp.Time, scheduled.LastTransitionTime.Time)
	switch ready := condition(pod, corev1.PodReady); {
	case ready.Reason == nodeNotReady && pod.Status.Phase != corev1.PodFailed:
		return s.after(restartGrace, symptom{name: nodeNotReady + pod.Spec.NodeName, since: ready.LastTransitionTime.Time, explain: (*scan).lostNode})
	case pod.DeletionTimestamp != nil: // The timestamp is the end of the grace period.
		return s.after(grace, symptom{name: "Terminating", since: pod.DeletionTimestamp.Time, explain: (*scan).terminatingPod, over: true})
	case pod.Status.Phase == corev1.PodFailed:
		return s.failedPod(pod)
	case scheduled.Reason == corev1.PodReasonSchedulingGated:
		return symptom{}
	case pod.Spec.NodeName == "" && (scheduled.Status != corev1.ConditionFalse || pod.Status.NominatedNodeName != ""):
		return s.after(longGrace, symptom{name: "Unschedulable", since: since, explain: (*scan).unschedulable})
	case pod.Spec.NodeName == "":
		return s.after(shortGrace, symptom{name: "Unschedulable", since: since, explain: (*scan).unschedulable})
	}
	if found := s.containerSymptom(pod, since); found.explain != nil {
		return found
	}
	if pod.Status.Phase == corev1.PodPending {
		return s.after(shortGrace, symptom{name: "Starting", since: since, explain: (*scan).starting})
	}
	return s.readiness(pod)
}

// after returns a symptom once it has lasted for a grace period.
func (s *scan) after(period time.Duration, found symptom) symptom {
	if s.past(found.since, period) {
		return found
	}
	return symptom{}
}

func condition(pod *corev1.Pod, name corev1.PodConditionType) corev1.PodCondition {
	if i := slices.IndexFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == name }); i >= 0 {
		return pod.Status.Conditions[i]
	}
	return corev1.PodCondition{}
}

// failedPod ignores the pods that a controller has replaced, unless they were evicted recently.
func (s *scan) failedPod(pod *corev1.Pod) symptom {
	since := latest(pod.CreationTimestamp.Time, condition(pod, corev1.PodReady).LastTransitionTime.Time, condition(pod, corev1.DisruptionTarget).LastTransitionTime.Time)
	if metav1.GetControllerOfNoCopy(pod) != nil && (pod.Status.Reason != "Evicted" || s.past(since, recently)) {
		return symptom{}
	}
	return symptom{name: "Ended", since: since, over: true, explain: func(_ *scan, p *patient) *problem {
		if pod.Status.Reason == "Evicted" {
			return &problem{cause: "Evicted", title: p.workload.name + " was evicted",
				explanation: fmt.Sprintf("Node %s evicted pod %s: %s", pod.Spec.NodeName, pod.Name, quote(pod.Status.Message)),
				next:        "Set requests and limits that match what the pod uses.", command: pods.of(pod).describe()}
		}
		return &problem{cause: "PodFailed", title: pod.Name + " failed", explanation: failure(pod),
			next: "Read the logs. Delete the pod when you no longer need it.", command: logs(pods.of(pod))}
	}}
}

func (s *scan) terminatingPod(p *patient) *problem {
	running := slices.ContainsFunc(p.pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.State.Running != nil })
	if len(p.pod.Finalizers) > 0 && !running {
		return finalizing(pods, p.pod)
	}
	return &problem{cause: "StuckTerminating", title: p.pod.Name + " is stuck terminating",
		explanation: fmt.Sprintf("The grace period has ended, but node %s has not confirmed that the pod stopped.", p.pod.Spec.NodeName),
		next:        "Check the pod's events and the node. Force the deletion only if you know that the pod no longer runs.", command: pods.of(p.pod).describe()}
}

// lostNode reports what pods show of a node that the caller may not list.
func (s *scan) lostNode(p *patient) *problem {
	if s.source.MayList(nodes.resource, "") {
		return nil // The node is within its grace period, or has returned.
	}
	return &problem{id: identify(nodeNotReady, p.pod.Spec.NodeName), cause: nodeNotReady, title: "Node " + p.pod.Spec.NodeName + " is not ready",
		explanation: fmt.Sprintf("The pods of %s on this node receive no traffic.", p.workload.name),
		next:        "Ask an administrator to check the node.", command: pods.of(p.pod).describe()}
}
