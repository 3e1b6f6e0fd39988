package problems

import (
	"cmp"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/model/workload"
)

// podRules finds out why pods do not work.
type podRules struct {
	*scan
	nodes *nodeRules
}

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
	explain func(*podRules, *patient) *problem
	// over is set if the symptom does not keep the workload from working: its pod was deleted or has recovered.
	over bool
	// recovering is set if a container that has crashed runs again. For a patient, that is true of all its pods.
	recovering bool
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

// run diagnoses the pods of each namespace. It decodes only those that are unhealthy or were restarted.
func (s *podRules) run() {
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
	s.kills()
}

func (s *podRules) podsOf(space *space) {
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
			}
			recovering := p.recovering && found.recovering
			if found.since.Before(p.since) {
				p.symptom, p.pod = found, pod
			}
			p.members, p.recovering = append(p.members, m), recovering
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

func (s *podRules) reportPatient(p *patient) {
	found := p.explain(s, p)
	if found == nil {
		return
	}
	p.found, found.subject, found.since = found, p.workload, p.since
	found.id = cmp.Or(found.id, p.workload.id(p.name))
	if full := s.fullVolumeOf(p); full != nil {
		found = s.absorb(full, found)
	} else {
		found = s.report(found)
	}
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
