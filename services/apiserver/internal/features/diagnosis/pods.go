package diagnosis

import (
	"cmp"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/composerole"
	"github.com/musterhq/muster/internal/model/finding"
)

// podRules finds out why pods do not work.
type podRules struct {
	*scan
	nodes *nodeRules
}

// space holds the pods of a namespace.
type space struct {
	pods index
	// completed has the pods that have succeeded, except those of Jobs.
	completed index
	// exited has the pods that may have a completed container.
	exited []member
	// roles is built on demand.
	roles *composerole.Namespace
	// templates has the workloads by the labels of their pod templates. It is built on demand.
	templates *index
	// ready counts the working pods by workload. It is built on demand.
	ready map[ref]int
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
	explain func(*podRules, *podGroup) *problem
	// over is set if the symptom does not keep the workload from working: its pod was deleted or has recovered.
	over bool
	// recovering is set if a container that has crashed runs again, or may yet pass its startup probe. For a podGroup, that is true of all its pods.
	recovering bool
}

// podGroup has the pods of a workload that share a symptom. pod is the one that has had the symptom longest.
type podGroup struct {
	symptom
	pod      *corev1.Pod
	workload ref
	members  []*member
	// found is the diagnosis, which may have been merged into that of another workload.
	found *problem
}

// indexPods fills the space of a namespace, or of all namespaces. It returns the namespaces that have pods.
func (s *scan) indexPods(namespace string) []string {
	var current *space
	var order []string
	for item := range s.source.Items(pods.resource, namespace) {
		summary := item.Summary()
		if current == nil || summary.Namespace != order[len(order)-1] {
			current = &space{}
			s.spaces[summary.Namespace], order = current, append(order, summary.Namespace)
		}
		if summary.MayHaveCompleted {
			current.exited = append(current.exited, member{Item: item})
		}
		if summary.Health != inactive {
			current.pods.members = append(current.pods.members, member{Item: item})
		} else if summary.OwnerKind != "" && summary.OwnerKind != jobs.name {
			current.completed.members = append(current.completed.members, member{Item: item})
		}
	}
	return order
}

// run diagnoses the pods of each namespace. It decodes only those that are unhealthy or were restarted.
func (s *podRules) run() {
	order := s.indexPods(s.namespace)
	for _, namespace := range order {
		s.podsOf(s.spaces[namespace])
		s.exitedServers(s.spaces[namespace])
	}
	s.kills()
}

func (s *podRules) podsOf(space *space) {
	type key struct {
		workload ref
		symptom  string
		over     bool
	}
	byKey, restarted := map[key]*podGroup{}, s.now.Add(-2*recently).Unix()
	var groups []*podGroup
	for i := range space.pods.members {
		m := &space.pods.members[i]
		if summary := m.Summary(); summary.Health == healthy && summary.Restarted < restarted {
			continue
		}
		pod := as[corev1.Pod](m.Object())
		if pod == nil {
			continue
		}
		m.problem = s.externalCause(pod)
		if m.problem != nil {
			s.blame(m.problem, pods.of(pod))
			s.blame(m.problem, s.workloadOf(pod))
		} else if found := s.symptomOf(pod); found.explain != nil {
			k := key{s.workloadOf(pod), found.name, found.over}
			p := byKey[k]
			if p == nil {
				p = &podGroup{symptom: found, pod: pod, workload: k.workload}
				byKey[k], groups = p, append(groups, p)
			}
			recovering := p.recovering && found.recovering
			if found.since.Before(p.since) {
				p.symptom, p.pod = found, pod
			}
			p.members, p.recovering = append(p.members, m), recovering
		}
	}
	for _, p := range groups {
		s.reportGroup(p)
	}
	for _, p := range groups {
		found := p.members[0].problem
		if found == nil {
			continue
		}
		if s.readyPods(space, p.workload) == 0 {
			found.health = failing
		}
		if found == p.found && found.cause != finding.NodeNotReady {
			s.blameRollout(found, p)
			s.adviseReplacement(found, p)
		}
	}
}

func (s *podRules) reportGroup(p *podGroup) {
	found := p.explain(s, p)
	if found == nil || (found.cause == finding.Evicted && s.evictedByPastPressure(p)) {
		return
	}
	if composemeta.OneOff(p.pod) {
		found.tentative = true
	}
	blameUnits(found, p)
	p.found, found.subject, found.since = found, p.workload, p.since
	found.id = cmp.Or(found.id, p.workload.id(finding.Code(p.name)))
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

// readyPods returns the number of a workload's pods that work. It decodes one pod of each controller.
func (s *podRules) readyPods(sp *space, w ref) int {
	if sp.ready != nil {
		return sp.ready[w]
	}
	sp.ready = map[ref]int{}
	workloads := map[[2]string]ref{}
	for i := range sp.pods.members {
		m := &sp.pods.members[i]
		controller := [2]string{m.Summary().OwnerKind, m.Summary().OwnerName}
		if !m.works() || m.Summary().OwnerName == "" {
			continue
		}
		if _, known := workloads[controller]; !known {
			workloads[controller] = s.workloadOf(m.Object())
		}
		sp.ready[workloads[controller]]++
	}
	return sp.ready[w]
}
