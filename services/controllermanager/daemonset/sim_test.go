package daemonset_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/services/controllermanager/daemonset"
)

const hashLabel = appsv1.DefaultDaemonSetUniqueLabelKey

// sim is a cluster of one set: it carries out plans, plays scheduler and nodes, and has a
// clock of its own. An image is its own hash.
type sim struct {
	t        testing.TB
	now      time.Time
	set      *appsv1.DaemonSet
	nodes    []*corev1.Node
	pods     []*corev1.Pod
	images   map[string]bool
	waits    map[string]time.Duration // by node
	dead     map[string]bool          // nodes on which nothing starts or ends
	sequence int
}

func newSim(t testing.TB, nodes int, strategy appsv1.DaemonSetUpdateStrategy) *sim {
	s := &sim{t: t, now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), images: map[string]bool{}, waits: map[string]time.Duration{}, dead: map[string]bool{}}
	s.set = &appsv1.DaemonSet{
		Namespace: "default", Name: "log", UID: "ds", Generation: 1,
		Spec: appsv1.DaemonSetSpec{UpdateStrategy: strategy, Template: corev1.PodTemplateSpec{
			Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "v1"}}}}},
	}
	for range nodes {
		s.join(fmt.Sprintf("n%d", len(s.nodes)+1))
	}
	return s
}

// rolling is a strategy with these limits.
func rolling(surge, unavailable intstr.IntOrString) appsv1.DaemonSetUpdateStrategy {
	return appsv1.DaemonSetUpdateStrategy{Type: appsv1.RollingUpdateDaemonSetStrategyType,
		RollingUpdate: &appsv1.RollingUpdateDaemonSet{MaxSurge: &surge, MaxUnavailable: &unavailable}}
}

func (s *sim) join(name string) {
	s.nodes = append(s.nodes, &corev1.Node{Name: name, Labels: map[string]string{"name": name}})
}

func (s *sim) node(name string) *corev1.Node {
	i := slices.IndexFunc(s.nodes, func(n *corev1.Node) bool { return n.Name == name })
	if i < 0 {
		s.t.Fatalf("no node %s", name)
	}
	return s.nodes[i]
}

// image is that of the set's template.
func (s *sim) image() string { return s.set.Spec.Template.Spec.Containers[0].Image }

// decide runs one round and carries the plan out.
func (s *sim) decide() daemonset.Plan {
	s.t.Helper()
	hashes := map[string]bool{}
	s.images[s.image()] = true
	for image := range s.images {
		hashes[image] = image == s.image()
	}
	plan, err := daemonset.Decide(daemonset.Observed{Set: s.set, Nodes: s.nodes, Pods: slices.Clone(s.pods), Hashes: hashes, Now: s.now,
		Wait: func(node string) time.Duration { return s.waits[node] }})
	if err != nil {
		s.t.Fatal(err)
	}
	for _, pod := range plan.Delete {
		s.end(pod)
	}
	for _, node := range plan.Create {
		s.sequence++
		s.pods = append(s.pods, &corev1.Pod{
			Namespace: "default", Name: fmt.Sprintf("log-%04d", s.sequence), UID: types.UID(fmt.Sprint(s.sequence)),
			CreationTimestamp: metav1.NewTime(s.now), Labels: map[string]string{hashLabel: s.image()},
			Spec: corev1.PodSpec{Affinity: &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
				RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
					MatchFields: []corev1.NodeSelectorRequirement{{Key: "metadata.name", Operator: corev1.NodeSelectorOpIn, Values: []string{node}}}}}}}}},
		})
	}
	for _, node := range plan.Failed {
		s.waits[node] = 2*s.waits[node] + time.Second
	}
	s.set.Status = plan.Status
	return plan
}

// end tells a pod to go; one that has no node is gone at once.
func (s *sim) end(pod *corev1.Pod) {
	i := s.index(pod)
	if pod.Spec.NodeName == "" {
		s.pods = slices.Delete(s.pods, i, i+1)
		return
	}
	pod = pod.DeepCopy()
	pod.DeletionTimestamp = &metav1.Time{Time: s.now}
	s.pods[i] = pod
}

func (s *sim) index(pod *corev1.Pod) int {
	i := slices.IndexFunc(s.pods, func(p *corev1.Pod) bool { return p.UID == pod.UID })
	if i < 0 {
		s.t.Fatalf("pod %s is gone already", pod.Name)
	}
	return i
}

// act lets scheduler and node do what is next for the pod: bind it, start it, end it.
func (s *sim) act(pod *corev1.Pod) (changed bool) {
	i := s.index(pod)
	pod = pod.DeepCopy()
	switch {
	case s.dead[pod.Spec.NodeName]:
		return false
	case pod.DeletionTimestamp != nil:
		s.pods = slices.Delete(s.pods, i, i+1)
		return true
	case pod.Spec.NodeName == "":
		pod.Spec.NodeName = pod.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0].MatchFields[0].Values[0]
	case pod.Status.Phase == "" && !strings.HasPrefix(pod.Labels[hashLabel], "bad"):
		s.become(pod, corev1.PodRunning)
	default:
		return false
	}
	s.pods[i] = pod
	return true
}

func (s *sim) become(pod *corev1.Pod, phase corev1.PodPhase) {
	pod.Status.Phase = phase
	ready := corev1.ConditionFalse
	if phase == corev1.PodRunning {
		ready = corev1.ConditionTrue
	}
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready, LastTransitionTime: metav1.NewTime(s.now)}}
}

// String shows the pods by node: "v1" is available, "v1?" not yet, "v1!" ended, "v1-" is
// ending.
func (s *sim) String() string {
	byNode := map[string][]string{}
	for _, n := range s.nodes {
		byNode[n.Name] = nil
	}
	for _, pod := range s.pods {
		mark := "?"
		switch {
		case pod.DeletionTimestamp != nil:
			mark = "-"
		case pod.Status.Phase == corev1.PodRunning:
			mark = ""
		case pod.Status.Phase != "":
			mark = "!"
		}
		node := pod.Spec.NodeName
		if node == "" {
			node = pod.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0].MatchFields[0].Values[0]
		}
		byNode[node] = append(byNode[node], pod.Labels[hashLabel]+mark)
	}
	var parts []string
	for node, pods := range byNode {
		slices.Sort(pods)
		parts = append(parts, node+"="+strings.Join(pods, "+"))
	}
	slices.Sort(parts)
	return strings.Join(parts, " ")
}

// settle lets everything happen until nothing changes any more, and returns the states it
// went through.
func (s *sim) settle() []string {
	var states []string
	note := func() {
		if now := s.String(); len(states) == 0 || states[len(states)-1] != now {
			states = append(states, now)
		}
	}
	for changed := true; changed; {
		plan := s.decide()
		note()
		changed = len(plan.Create)+len(plan.Delete) > 0
		for _, pod := range slices.Clone(s.pods) {
			changed = s.act(pod) || changed
		}
		note()
		if len(states) > 500 {
			s.t.Fatalf("does not settle: %s", strings.Join(states[490:], "\n"))
		}
	}
	return states
}
