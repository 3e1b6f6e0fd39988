package statefulset_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/controllermanager/statefulset"
)

// sim is a cluster of one set: it carries out plans, plays nodes and garbage collector, and
// has a clock of its own. An image is its own revision.
type sim struct {
	t        testing.TB
	now      time.Time
	set      *appsv1.StatefulSet
	pods     []*corev1.Pod // in order of their ordinals
	claims   map[string]*corev1.PersistentVolumeClaim
	waits    map[int]time.Duration // by ordinal
	sequence int
}

func newSim(t testing.TB, replicas int) *sim {
	s := &sim{t: t, now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), claims: map[string]*corev1.PersistentVolumeClaim{}, waits: map[int]time.Duration{}}
	s.set = &appsv1.StatefulSet{
		Namespace: "default", Name: "db", UID: "sts", Generation: 1,
		Spec: appsv1.StatefulSetSpec{
			Replicas: new(int32(replicas)), Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "db"}},
			PodManagementPolicy: appsv1.OrderedReadyPodManagement,
			UpdateStrategy:      appsv1.StatefulSetUpdateStrategy{Type: appsv1.RollingUpdateStatefulSetStrategyType, RollingUpdate: &appsv1.RollingUpdateStatefulSetStrategy{}},
			Template:            template("v1"),
		},
	}
	return s
}

func template(image string) corev1.PodTemplateSpec {
	return corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: image}}}}
}

func (s *sim) image() string { return s.set.Spec.Template.Spec.Containers[0].Image }

func revision(image string) statefulset.Revision {
	t := template(image)
	return statefulset.Revision{Name: image, Template: &t}
}

// decide runs one round and carries the plan out.
func (s *sim) decide() statefulset.Plan {
	s.t.Helper()
	plan, err := statefulset.Decide(statefulset.Observed{
		Set: s.set, Pods: slices.Clone(s.pods), Now: s.now,
		Current: revision(cmp.Or(s.set.Status.CurrentRevision, s.image())), Update: revision(s.image()),
		Claim: func(name string) *corev1.PersistentVolumeClaim { return s.claims[name] },
		Wait:  func(ordinal int) time.Duration { return s.waits[ordinal] },
	})
	if err != nil {
		s.t.Fatal(err)
	}
	for _, c := range slices.Concat(plan.Claims, plan.Owners) {
		s.claims[c.Name] = c
	}
	for _, pod := range plan.Relabel {
		s.pods[s.index(pod)] = pod
	}
	for _, pod := range plan.Delete {
		s.end(pod)
	}
	for _, pod := range plan.Create {
		s.sequence++
		pod.UID, pod.CreationTimestamp, pod.Status.Phase = types.UID(fmt.Sprint(s.sequence)), metav1.NewTime(s.now), corev1.PodPending
		s.pods = append(s.pods, pod)
	}
	slices.SortStableFunc(s.pods, func(a, b *corev1.Pod) int { return ordinal(a) - ordinal(b) })
	s.set.Status = plan.Status
	return plan
}

func ordinal(pod *corev1.Pod) (n int) {
	_, _ = fmt.Sscanf(pod.Name, "db-%d", &n)
	return n
}

func (s *sim) index(pod *corev1.Pod) int {
	i := slices.IndexFunc(s.pods, func(p *corev1.Pod) bool { return p.UID == pod.UID })
	if i < 0 {
		s.t.Fatalf("pod %s is gone already", pod.Name)
	}
	return i
}

// end tells a pod to go.
func (s *sim) end(pod *corev1.Pod) {
	i, pod := s.index(pod), pod.DeepCopy()
	pod.DeletionTimestamp = &metav1.Time{Time: s.now}
	s.pods[i] = pod
}

// act lets the node do what is next for the pod: start it, or end it. Images that begin with
// "bad" do not start, and those that begin with "slow" never get ready.
func (s *sim) act(pod *corev1.Pod) (changed bool) {
	i, image := s.index(pod), pod.Spec.Containers[0].Image
	pod = pod.DeepCopy()
	switch {
	case pod.DeletionTimestamp != nil:
		s.pods = slices.Delete(s.pods, i, i+1)
		s.collect(pod)
		return true
	case pod.Status.Phase != corev1.PodPending || len(pod.Status.ContainerStatuses) > 0:
		return false
	case strings.HasPrefix(image, "bad"):
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}}}
	default:
		s.become(pod, corev1.PodRunning, !strings.HasPrefix(image, "slow"))
	}
	s.pods[i] = pod
	return true
}

// become gives a pod its state. The second condition keeps the time at which it started.
func (s *sim) become(pod *corev1.Pod, phase corev1.PodPhase, ready bool) {
	pod.Status.Phase = phase
	status, started := corev1.ConditionFalse, metav1.NewTime(s.now)
	if ready {
		status = corev1.ConditionTrue
	}
	if len(pod.Status.Conditions) > 0 {
		started = pod.Status.Conditions[1].LastTransitionTime
	}
	pod.Status.Conditions = []corev1.PodCondition{
		{Type: corev1.PodReady, Status: status, LastTransitionTime: metav1.NewTime(s.now)},
		{Type: corev1.PodInitialized, Status: corev1.ConditionTrue, LastTransitionTime: started},
	}
}

// collect deletes the claims that only the pod owned, and those that waited for it.
func (s *sim) collect(pod *corev1.Pod) {
	for name, c := range s.claims {
		if c.DeletionTimestamp != nil && strings.HasSuffix(name, "-"+pod.Name) {
			delete(s.claims, name)
			continue
		}
		rest := slices.DeleteFunc(slices.Clone(c.OwnerReferences), func(r metav1.OwnerReference) bool { return r.UID == pod.UID })
		if len(rest) == 0 && len(c.OwnerReferences) > 0 {
			delete(s.claims, name)
		} else if len(rest) < len(c.OwnerReferences) {
			c = c.DeepCopy()
			c.OwnerReferences, s.claims[name] = rest, c
		}
	}
}

// String shows the pods: "0:v1" is available, "0:v1?" not ready, "0:v1!" ended, "0:v1-" is
// ending.
func (s *sim) String() string {
	var parts []string
	for _, pod := range s.pods {
		mark := ""
		switch {
		case pod.DeletionTimestamp != nil:
			mark = "-"
		case pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded:
			mark = "!"
		case !ready(pod):
			mark = "?"
		}
		parts = append(parts, fmt.Sprintf("%d:%s%s", ordinal(pod), pod.Labels[appsv1.StatefulSetRevisionLabel], mark))
	}
	return cmp.Or(strings.Join(parts, " "), "none")
}

func ready(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodRunning && pod.Status.Conditions[0].Status == corev1.ConditionTrue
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
		changed = len(plan.Create)+len(plan.Delete)+len(plan.Claims)+len(plan.Owners)+len(plan.Relabel) > 0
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
