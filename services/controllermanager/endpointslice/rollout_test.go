package endpointslice_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/endpointslice"
	"github.com/musterhq/muster/services/controllermanager/internal/backend"
)

// noTraffic is the weight of a ReplicaSet without a rollout.
const noTraffic = -1

// replicaSets returns the revisions 1, 2, … of a Deployment.
func replicaSets(weights ...int) (sets []*appsv1.ReplicaSet) {
	for i, weight := range weights {
		name := fmt.Sprint(i + 1)
		rs := &appsv1.ReplicaSet{Name: name, UID: types.UID(name), Annotations: map[string]string{"deployment.kubernetes.io/revision": name}}
		if weight != noTraffic {
			rs.Annotations[rollout.StateAnnotation] = (&rollout.State{Stable: "1", Traffic: &rollout.Traffic{Weight: weight}}).String()
		}
		sets = append(sets, rs)
	}
	return sets
}

func revision(n int) func(*corev1.Pod) {
	return func(p *corev1.Pod) {
		p.OwnerReferences = []metav1.OwnerReference{{UID: types.UID(fmt.Sprint(n)), Controller: new(true)}}
	}
}

func divide(svc *corev1.Service, pods []*corev1.Pod, sets []*appsv1.ReplicaSet, existing []*discoveryv1.EndpointSlice) endpointslice.Plan {
	backends := backend.Of(svc, pods, func(string) bool { return true })
	backend.Divide(svc, backends, sets)
	return endpointslice.Decide(svc, backends, existing, func(string) string { return "" })
}

func TestSideWithoutAShareIsWithdrawn(t *testing.T) {
	publish := func(s *corev1.Service) { s.Spec.PublishNotReadyAddresses = true }
	headless := func(s *corev1.Service) { s.Spec.ClusterIP = corev1.ClusterIPNone }
	forged := func(s *corev1.Service) { s.Labels[rollout.SideLabel], s.Labels[podsleep.SliceLabel] = "new", "true" }
	sleepy := func(p *corev1.Pod) { p.Annotations = map[string]string{podsleep.Annotation: "1m"} }
	old, next := pod(1, revision(1)), pod(2, revision(2))
	for name, tc := range map[string]struct {
		svc     *corev1.Service
		weights []int
		pods    []*corev1.Pod
		want    string // for each pod: its side, "-" if it is not ready, and "z" if it may sleep
	}{
		"canary":               {service(), []int{noTraffic, 10}, []*corev1.Pod{old, next}, "stable,new"},
		"before the switch":    {service(), []int{noTraffic, 0}, []*corev1.Pod{old, next}, "stable,new-"},
		"after the switch":     {service(), []int{noTraffic, 100}, []*corev1.Pod{old, next}, "stable-,new"},
		"only one side":        {service(), []int{noTraffic, 0}, []*corev1.Pod{next}, "new"},
		"stable is unready":    {service(), []int{noTraffic, 0}, []*corev1.Pod{pod(1, revision(1), notReady), next}, "stable-,new"},
		"new is terminating":   {service(), []int{noTraffic, 100}, []*corev1.Pod{old, pod(2, revision(2), ending)}, "stable,new-"},
		"another Deployment":   {service(), []int{noTraffic, 100}, []*corev1.Pod{old, next, pod(3, revision(9))}, "stable-,new,"},
		"published":            {service(publish), []int{noTraffic, 0}, []*corev1.Pod{old, next}, "stable,new-"},
		"peer discovery":       {service(publish, headless), []int{noTraffic, 0}, []*corev1.Pod{old, next}, "stable,new"},
		"superseded":           {service(), []int{noTraffic, 0, 10}, []*corev1.Pod{old, next, pod(3, revision(3))}, "stable,-,new"},
		"stale weight":         {service(), []int{100, noTraffic}, []*corev1.Pod{old, next}, ","},
		"labels of a Service":  {service(forged), nil, []*corev1.Pod{old, next}, ","},
		"one of two may sleep": {service(), nil, []*corev1.Pod{old, pod(2, sleepy)}, ",z"},
	} {
		created := divide(tc.svc, tc.pods, replicaSets(tc.weights...), nil).Create
		got := make([]string, len(tc.pods))
		for _, s := range created {
			for _, e := range s.Endpoints {
				i := slices.IndexFunc(tc.pods, func(p *corev1.Pod) bool { return p.Name == e.TargetRef.Name })
				got[i] = s.Labels[rollout.SideLabel] + map[bool]string{false: "-"}[*e.Conditions.Ready] + map[string]string{"true": "z"}[s.Labels[podsleep.SliceLabel]]
			}
		}
		if strings.Join(got, ",") != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
		if again := divide(tc.svc, tc.pods, replicaSets(tc.weights...), created); len(again.Create)+len(again.Update)+len(again.Delete) > 0 {
			t.Errorf("%s: the second plan is not empty", name)
		}
	}
}

// A watcher sees a transaction one change at a time.
func TestWatchersSeeNoGapDuringARollout(t *testing.T) {
	svc := service(func(s *corev1.Service) {
		s.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}
	})
	var all []*corev1.Pod
	for i := range 300 {
		p := pod(i, revision(i%2+1))
		p.Status.PodIPs = []corev1.PodIP{{IP: p.Status.PodIP}, {IP: fmt.Sprintf("fd00::%x", i+1)}}
		all = append(all, p)
	}
	cache := map[string]*discoveryv1.EndpointSlice{}
	for step, weight := range []int{noTraffic, 0, 100, 0, 10, 100, noTraffic} {
		plan := divide(svc, all, replicaSets(noTraffic, weight), slices.Collect(maps.Values(cache)))
		for i, s := range slices.Concat(plan.Create, plan.Update, plan.Delete) {
			cache[s.Name] = s
			if i >= len(plan.Create)+len(plan.Update) {
				delete(cache, s.Name)
			}
			ready, listed := map[discoveryv1.AddressType]int{}, map[string]bool{}
			for _, s := range cache {
				for _, e := range s.Endpoints {
					listed[e.Addresses[0]] = true
					if *e.Conditions.Ready {
						ready[s.AddressType]++
					}
				}
			}
			if step > 0 && (len(listed) != 600 || min(ready[discoveryv1.AddressTypeIPv4], ready[discoveryv1.AddressTypeIPv6]) < 150) {
				t.Fatalf("step %d, change %d: %d endpoints are listed, and %v are ready", step, i, len(listed), ready)
			}
		}
	}
}
