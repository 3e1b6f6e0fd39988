package cache_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/scheduler/cache"
	"github.com/musterhq/muster/services/scheduler/core"
)

var whole = &schedulingv1beta1.PodGroup{Namespace: "default", Name: "whole",
	Spec: schedulingv1beta1.PodGroupSpec{DisruptionMode: &schedulingv1beta1.DisruptionMode{All: &schedulingv1beta1.AllDisruptionMode{}}}}

// running is a pod as "name cpu priority", with a group behind it if it is of one. The earlier ones
// have run for longer.
func running(text, node string, at int) *corev1.Pod {
	f := strings.Fields(text)
	p := pod(f[0], node)
	p.Spec.Containers[0].Resources.Requests["cpu"] = resource.MustParse(f[1])
	priority := int32(0)
	if _, err := fmt.Sscan(f[2], &priority); err != nil {
		panic(err)
	}
	p.Spec.Priority = &priority
	p.Labels = map[string]string{"app": strings.TrimRight(f[0], "0123456789")}
	started := metav1.NewTime(time.Unix(int64(1000+at), 0))
	p.Status.StartTime = &started
	if len(f) > 3 {
		p.Spec.SchedulingGroup = &corev1.PodSchedulingGroup{PodGroupName: &f[3]}
	}
	return p
}

// TestCapacityForAll has three pods with one CPU each and the priority 10, which start together.
func TestCapacityForAll(t *testing.T) {
	for name, tt := range map[string]struct {
		nodes   map[string][]string // with the pods that run there; their first word is the node's CPUs
		least   int                 // 3 if not set
		budget  string              // the app of which none may go
		victims string
		waits   string // for which nodes they wait
	}{
		"all there is": {
			nodes: map[string][]string{"a": {"3", "x1 1 0", "x2 1 0", "x3 1 0"}}, victims: "x1 x2 x3", waits: "a a a",
		},
		"what is free is used first": {
			nodes: map[string][]string{"a": {"2", "x1 2 0"}, "b": {"2", "y1 1 0"}}, victims: "x1", waits: "b a a",
		},
		"nobody in vain": {
			nodes: map[string][]string{"a": {"3", "x1 1 0", "x2 1 0", "vip 1 20"}},
		},
		"as many as possible": {
			nodes: map[string][]string{"a": {"3", "x1 1 0", "x2 1 0", "vip 1 20"}}, least: 2, victims: "x1 x2", waits: "a a",
		},
		"the least important": {
			nodes: map[string][]string{"a": {"4", "x1 1 0", "x2 1 0", "y1 1 5", "x3 1 0"}}, victims: "x1 x2 x3", waits: "a a a",
		},
		"budgets": {
			nodes: map[string][]string{"a": {"4", "x1 1 0", "y1 1 5", "y2 1 5", "y3 1 5"}}, budget: "x", victims: "y1 y2 y3", waits: "a a a",
		},
		"a whole group, with what it has elsewhere": {
			nodes:   map[string][]string{"a": {"1", "w1 1 0 whole"}, "b": {"1", "w2 1 0 whole"}, "c": {"1", "w3 1 0 whole"}, "d": {"1", "w4 1 0 whole"}},
			victims: "w1 w2 w3 w4", waits: "a b c",
		},
		"who can stay in the end": {
			nodes: map[string][]string{"a": {"4", "x1 3 0", "x2 1 0"}}, victims: "x1", waits: "a a a",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := cache.New(nil)
			c.SetGroup(whole)
			if tt.budget != "" {
				c.SetBudget(&policyv1.PodDisruptionBudget{Namespace: "default", Name: "b",
					Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": tt.budget}}}})
			}
			for _, at := range slices.Sorted(maps.Keys(tt.nodes)) {
				n := node(at)
				n.Status.Allocatable["cpu"] = resource.MustParse(tt.nodes[at][0])
				c.SetNode(n)
				for i, text := range tt.nodes[at][1:] {
					c.SetPod(running(text, at, i))
				}
			}
			var pods []*core.Pod
			for i := range 3 {
				pods = append(pods, core.NewPod(running(fmt.Sprintf("new%d 1 10 new", i), "", 0)))
			}
			var victims, waits []string
			for i, res := range c.PlaceGang(pods, cmp.Or(tt.least, 3)) {
				if res.Node != nil {
					t.Errorf("%s has the node %s", pods[i].Object.Name, res.Node.Name)
				}
				if res.Preemption != nil {
					for _, v := range res.Preemption.Victims {
						victims = append(victims, v.Object.Name)
					}
				}
				if res.Nominated != "" {
					waits = append(waits, res.Nominated)
				}
			}
			slices.Sort(victims)
			if got := strings.Join(victims, " "); got != tt.victims {
				t.Errorf("evicts %q, want %q", got, tt.victims)
			}
			if got := strings.Join(waits, " "); got != tt.waits {
				t.Errorf("waits for %q, want %q", got, tt.waits)
			}
			if tt.victims == "" {
				return
			}
			// While they end, nobody else does; then all have their room, whoever comes before them.
			for _, res := range c.PlaceGang(pods, 3) {
				if res.Node != nil || res.Preemption != nil {
					t.Error("more happens while the victims end")
				}
			}
		})
	}
}

// TestPlaceGang has random gangs come to random clusters: a gang starts with as many pods as it needs
// or with none, and when those have ended that were evicted for it, it starts.
func TestPlaceGang(t *testing.T) {
	apart := &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{
		TopologyKey: corev1.LabelHostname, LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "new"}}}}}}
	randtest.Check(t, func(t *rapid.T) {
		c := cache.New(nil)
		c.SetGroup(whole)
		for i := range rapid.IntRange(1, 5).Draw(t, "nodes") {
			n := node(fmt.Sprint("n", i))
			n.Labels = map[string]string{corev1.LabelHostname: n.Name}
			n.Status.Allocatable["cpu"] = *resource.NewQuantity(int64(rapid.IntRange(1, 6).Draw(t, "cpu")), resource.DecimalSI)
			c.SetNode(n)
		}
		there := map[types.UID]*corev1.Pod{}
		for i := range rapid.IntRange(0, 12).Draw(t, "pods") {
			p := running(fmt.Sprintf("x%d %d %d", i, rapid.IntRange(1, 3).Draw(t, "size"), 10*rapid.IntRange(0, 2).Draw(t, "priority")), "", i)
			if rapid.IntRange(0, 3).Draw(t, "whole") == 0 {
				p = running(fmt.Sprintf("x%d 1 0 whole", i), "", i)
			}
			if res := c.Place([]*core.Pod{core.NewPod(p)})[0]; res.Node != nil {
				p.Spec.NodeName = res.Node.Name
				c.SetPod(p)
				there[p.UID] = p
			} else {
				c.RemovePod(p.UID)
			}
		}
		separate := rapid.Bool().Draw(t, "apart")
		var gang []*core.Pod
		for i := range rapid.IntRange(2, 6).Draw(t, "gang") {
			p := running(fmt.Sprintf("new%d %d 10 new", i, rapid.IntRange(1, 2).Draw(t, "size")), "", 0)
			if separate {
				p.Spec.Affinity = apart
			}
			gang = append(gang, core.NewPod(p))
		}
		least := rapid.IntRange(2, len(gang)).Draw(t, "least")
		start := func() (started int, victims []*core.Pod) {
			for _, res := range c.PlaceGang(gang, least) {
				if res.Node != nil {
					started++
				}
				if res.Preemption != nil {
					victims = append(victims, res.Preemption.Victims...)
				}
			}
			return started, victims
		}
		started, victims := start()
		if started > 0 && started < least {
			t.Fatalf("%d of %d started", started, least)
		}
		if started > 0 || len(victims) == 0 {
			return
		}
		for _, v := range victims {
			if there[v.Object.UID] == nil {
				t.Fatalf("%s is evicted twice", v.Object.Name)
			}
			delete(there, v.Object.UID)
		}
		for _, v := range victims {
			again, more := start()
			if (again > 0 && again < least) || (again == 0 && len(more) > 0) {
				t.Fatalf("%d of %d started, and %d more are evicted while the victims end", again, least, len(more))
			}
			if again > 0 {
				return // The rest of a whole group is still to end, or room for more pods than have to start.
			}
			c.RemovePod(v.Object.UID)
		}
		if started, _ := start(); started < least {
			t.Fatalf("%d of %d started when %d had ended for them", started, least, len(victims))
		}
	})
}

// TestWholeGroup has a single pod evict one of a group that ends as a whole: all of it goes, unless
// somebody else would be less of a loss.
func TestWholeGroup(t *testing.T) {
	for name, tt := range map[string]struct{ other, victims string }{
		"all of it":     {"vip 1 20", "w1 w2"},
		"somebody else": {"x1 1 0", "x1"},
	} {
		t.Run(name, func(t *testing.T) {
			c := cache.New(nil)
			c.SetGroup(whole)
			for at, text := range map[string]string{"a": "w1 1 0 whole", "b": "w2 1 0 whole", "c": tt.other} {
				c.SetNode(node(at))
				c.SetPod(running(text, at, 0))
			}
			var victims []string
			for _, v := range c.Place([]*core.Pod{core.NewPod(running("new 1 10", "", 0))})[0].Preemption.Victims {
				victims = append(victims, v.Object.Name)
			}
			if got := strings.Join(victims, " "); got != tt.victims {
				t.Errorf("evicts %q, want %q", got, tt.victims)
			}
		})
	}
}

func TestGangHasFindingsOfRejectedNodes(t *testing.T) {
	c := cache.New(nil)
	n := node("a")
	n.Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeUnreachable, Effect: corev1.TaintEffectNoSchedule}}
	c.SetNode(n)
	gang := []*core.Pod{core.NewPod(running("new1 1 0 new", "", 0)), core.NewPod(running("new2 1 0 new", "", 0))}
	want := finding.Args{Fault: finding.UntoleratedTaint, Key: corev1.TaintNodeUnreachable, Nodes: 1}
	for _, res := range c.PlaceGang(gang, len(gang)) {
		got := res.Findings()
		if len(got) != 2 || got[0].Args.Detail != res.Blocked || got[1].Args != want {
			t.Errorf("%s: the findings are %+v", res.Message(), got)
		}
	}
}
