package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/uptime"
)

// uptimeRules finds the workloads that fail over time, whatever the present state of their pods.
type uptimeRules struct {
	*podRules
	// unstable has the problem of each workload whose symptoms come and go.
	unstable map[ref]*problem
}

func newUptimeRules(pods *podRules) *uptimeRules {
	pods.history = pods.source.Uptime()
	pods.calm = map[ref]time.Duration{}
	return &uptimeRules{podRules: pods, unstable: map[ref]*problem{}}
}

func uptimeKey(r ref) uptime.Key {
	return uptime.Key{Kind: r.kind.name, Namespace: r.namespace, Name: r.name}
}

// selected returns the sorted objects with an accepted value, in the namespace of the search.
func selected[V any](s *scan, values map[uptime.Key]V, accept func(V) bool) (found []ref) {
	for key, value := range values {
		if !accept(value) || (s.namespace != "" && s.namespace != key.Namespace) {
			continue
		}
		for _, k := range []kind{deployments, statefulSets, daemonSets, pods} {
			if k.name == key.Kind {
				found = append(found, ref{k, key.Namespace, key.Name})
			}
		}
	}
	slices.SortFunc(found, compareRefs)
	return found
}

func compareRefs(a, b ref) int {
	return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.name, b.name), cmp.Compare(a.kind.name, b.kind.name))
}

func (s *uptimeRules) run() {
	for _, pod := range selected(s.scan, s.history.Restarts, func(uptime.Restarts) bool { return true }) {
		s.frequentRestarts(pod)
	}
	for _, w := range selected(s.scan, s.history.Downtime, func(d uptime.Downtime) bool { return d.Excessive }) {
		if lookUp(s.scan, w) != nil {
			s.reportDowntime(w)
		}
	}
}

// frequentRestarts reports a container that keeps failing, although it looks healthy most of the time.
func (s *uptimeRules) frequentRestarts(r ref) {
	restarts := s.history.Restarts[uptimeKey(r)]
	pod, _ := get[corev1.Pod](s.scan, r)
	if pod == nil || !podstate.Active(pod) || pod.CreationTimestamp.After(restarts.First) {
		return
	}
	statuses := podstate.Containers(pod)
	i := slices.IndexFunc(statuses, func(c corev1.ContainerStatus) bool { return c.Name == restarts.Container })
	if i < 0 || podstate.LastExit(&statuses[i]) == nil {
		return
	}
	status := &statuses[i]
	if !restarts.Failing && s.killingProbe(pod, status.Name, podstate.LastExit(status)) == "" {
		return // The program exits by design.
	}
	w := s.workloadOf(pod)
	p := s.blamed[r]
	if p == nil {
		p = s.crash(&podGroup{container: status, pod: pod, workload: w})
		p.id = w.id(crashing)
		p.subject = w
		p.since = restarts.First
		p = s.report(p)
		s.blame(p, r)
	}
	if p.id == w.id(crashing) {
		p.tentative = false
		s.calm[w] = max(s.calm[w], restarts.Calm)
		p.note("restarts", fmt.Sprintf("In pod %s, the container has exited %s within an hour.", pod.Name, advice.Count(restarts.Count, "time")))
	}
}

// reportDowntime adds a workload's downtime to its problem, or reports a problem if it has none at the moment.
func (s *uptimeRules) reportDowntime(w ref) *problem {
	if p := s.unstable[w]; p != nil {
		return p
	}
	d := s.history.Downtime[uptimeKey(w)]
	p := s.blamed[w]
	if p == nil {
		p = s.report(s.unavailable(w, d))
	} else if d.Outages > 1 && concernsOnly(p, w) { // A duration could contradict the problem's age, which outlasts the history.
		p.note("downtime", fmt.Sprintf("%s had %d outages in the last %d minutes.", w.name, d.Outages, int(uptime.Window.Minutes())))
	}
	p.tentative = false
	if d.Flapping || !d.Current.IsZero() {
		p.health = failing
	}
	s.unstable[w] = p
	return p
}

// concernsOnly reports whether a problem's ID names a workload, and not a cause that workloads can share.
func concernsOnly(p *problem, w ref) bool {
	first, _, _ := strings.Cut(p.id, "/")
	return p.id == w.id(finding.Code(first))
}

// unavailable describes downtime by the traces in the workload's pods. It has the ID of the symptom that left them.
func (s *uptimeRules) unavailable(w ref, d uptime.Downtime) *problem {
	text := fmt.Sprintf("%s had no ready pod for %s of the last %d minutes, in %s.",
		w.name, d.Total.Round(time.Second), int(uptime.Window.Minutes()), advice.Count(d.Outages, "outage"))
	p := &problem{
		id:          w.id(finding.NotReady),
		cause:       finding.Unavailable,
		symptom:     true,
		subject:     w,
		since:       d.First,
		title:       w.name + " is often unavailable",
		explanation: text,
		next:        "Check the events of the workload and of its pods.",
		command:     w.describe(),
	}
	switch {
	case d.Outages > 1:
	case d.Current.IsZero():
		p.title = w.name + " was unavailable"
	default:
		p.title = w.name + " is unavailable"
		p.explanation = w.name + " has no ready pod."
	}
	sample := s.samplePods(w)
	for _, pod := range sample {
		if s.explainByExit(p, pod) || s.explainByProbe(p, pod) {
			return p
		}
	}
	isNew := func(pod *corev1.Pod) bool { return !pod.CreationTimestamp.Time.Before(d.First.Truncate(time.Second)) }
	if slices.ContainsFunc(sample, isNew) {
		p.note("cause", "Its pods were replaced in that time.")
		p.next = "Find out what deletes or evicts the pods, in the events of the namespace."
	}
	return p
}

func (s *uptimeRules) explainByExit(p *problem, pod *corev1.Pod) bool {
	for _, status := range pod.Status.ContainerStatuses {
		exit := podstate.LastExit(&status)
		if exit == nil || podstate.Rebooted(&status) || exit.FinishedAt.Time.Before(p.since.Add(-shortGrace)) {
			continue
		}
		text := s.withLastWords(pod, advice.Exited(pod, status.Name, exit)+".", exit)
		if probe := s.killingProbe(pod, status.Name, exit); probe != "" {
			text = fmt.Sprintf("%s was restarted, because it failed its %s probe.", advice.Container(pod, status.Name), strings.ToLower(probe))
		}
		p.id = p.subject.id(crashing)
		p.note("cause", text)
		p.next = "Read the logs of the last run."
		p.command = containerLogs(pod, status.Name)
		p.log = logOfExit(pod, &status)
		return true
	}
	return false
}

func (s *uptimeRules) explainByProbe(p *problem, pod *corev1.Pod) bool {
	why := s.probeFailure(pod, "Readiness", s.now.Add(-uptime.Window))
	if why == "" || pod.CreationTimestamp.After(p.since) { // The probe of a new pod fails while the pod starts.
		return false
	}
	p.note("cause", "Pod "+pod.Name+" has failed its readiness probe: "+why)
	p.next = "Read the logs, and check whether the application is overloaded or the probe is too strict."
	p.command = logs(p.subject)
	p.log = logOfRun(pod, servingContainer(pod, 0))
	return true
}

// samplePods returns a few pods of a workload.
func (s *uptimeRules) samplePods(w ref) (sample []*corev1.Pod) {
	obj := lookUp(s.scan, w)
	if pod, ok := obj.(*corev1.Pod); ok {
		return []*corev1.Pod{pod}
	}
	selector := podSelectorOf(obj)
	if selector == nil {
		return nil
	}
	for m := range s.space(w.namespace).pods.matching(selector.MatchLabels) {
		if pod := as[corev1.Pod](m.Object()); pod != nil && s.workloadOf(pod) == w {
			sample = append(sample, pod)
		}
		if len(sample) == maxSamples {
			break
		}
	}
	return sample
}

// podSelectorOf returns nil unless an object is a Deployment, a StatefulSet or a DaemonSet.
func podSelectorOf(workload metav1.Object) *metav1.LabelSelector {
	switch obj := workload.(type) {
	case *appsv1.Deployment:
		return obj.Spec.Selector
	case *appsv1.StatefulSet:
		return obj.Spec.Selector
	case *appsv1.DaemonSet:
		return obj.Spec.Selector
	}
	return nil
}
