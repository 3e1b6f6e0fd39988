package core_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"pgregory.net/rapid"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/scheduler/core"
)

func priority(value int32) podOption {
	return func(p *corev1.Pod) { p.Spec.Priority = &value }
}

func since(hour int) podOption {
	return func(p *corev1.Pod) {
		at := metav1.NewTime(time.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC))
		p.Status.StartTime = &at
	}
}

func never(p *corev1.Pod) {
	policy := corev1.PreemptNever
	p.Spec.PreemptionPolicy = &policy
}

// TestPreempt has nodes with 4 CPUs each, and a pod of priority 10 that needs 2.
func TestPreempt(t *testing.T) {
	cpu := func(n string) podOption { return requests("cpu", n) }
	budget := func(app string, allowed int32) core.Budget {
		return core.Budget{Namespace: "default", Selector: labels.SelectorFromSet(labels.Set{"app": app}), Allowed: allowed, Going: func(string) bool { return false }}
	}
	for name, tt := range map[string]struct {
		nodes   map[string][]*core.Pod
		budgets []core.Budget
		pod     []podOption
		want    string // node: victims; "" is nobody
	}{
		"the fewest": {
			nodes: map[string][]*core.Pod{"a": {pod("1", cpu("1"), since(1)), pod("2", cpu("1"), since(2)), pod("3", cpu("2"), since(3))}},
			want:  "a: 3",
		},
		"the youngest": {
			nodes: map[string][]*core.Pod{"a": {pod("1", cpu("2"), since(2)), pod("2", cpu("2"), since(1))}},
			want:  "a: 1",
		},
		"none as important": {
			nodes: map[string][]*core.Pod{"a": {pod("1", cpu("4"), priority(10))}, "b": {pod("2", cpu("4"), priority(11))}},
		},
		"the least important": {
			nodes: map[string][]*core.Pod{"a": {pod("1", cpu("4"), priority(2))}, "b": {pod("2", cpu("4"), priority(1))}, "c": {pod("3", cpu("4"), priority(3))}},
			want:  "b: 2",
		},
		"few rather than many": {
			nodes: map[string][]*core.Pod{"a": {pod("1", cpu("2")), pod("2", cpu("1")), pod("3", cpu("1"), priority(20))}, "b": {pod("4", cpu("4"))}},
			want:  "a: 1",
		},
		"budgets before importance": {
			nodes:   map[string][]*core.Pod{"a": {pod("1", cpu("4"), app("db"))}, "b": {pod("2", cpu("4"), priority(5))}},
			budgets: []core.Budget{budget("db", 0)}, want: "b: 2",
		},
		"within the budget": {
			nodes:   map[string][]*core.Pod{"a": {pod("1", cpu("4"), app("db"))}, "b": {pod("2", cpu("4"), priority(5))}},
			budgets: []core.Budget{budget("db", 1)}, want: "a: 1",
		},
		"against the budget if nothing else helps": {
			nodes:   map[string][]*core.Pod{"a": {pod("1", cpu("4"), app("db"))}},
			budgets: []core.Budget{budget("db", 0)}, want: "a: 1",
		},
		"never": {nodes: map[string][]*core.Pod{"a": {pod("1", cpu("4"))}}, pod: []podOption{never}},
		"too large": {
			nodes: map[string][]*core.Pod{"a": {pod("1", cpu("4"))}}, pod: []podOption{cpu("5")},
		},
		"who keeps it away": {
			nodes: map[string][]*core.Pod{"a": {pod("1", cpu("1"), app("w")), pod("2", cpu("1"))}}, pod: []podOption{apart("kubernetes.io/hostname")},
			want: "a: 1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var nodes []*core.Node
			for _, at := range slices.Sorted(maps.Keys(tt.nodes)) {
				n := node(at)
				for _, p := range tt.nodes[at] {
					n.Add(p)
				}
				nodes = append(nodes, n)
			}
			p := pod("new", append([]podOption{cpu("2"), priority(10)}, tt.pod...)...)
			pl := core.NewPlacer()
			if res := pl.Place(p, nodes); res.Node != nil {
				t.Fatalf("there is room on %s", res.Node.Name)
			}
			got := ""
			if found := pl.Preempt(p, nodes, tt.budgets); found != nil {
				var victims []string
				for _, v := range found.Victims {
					victims = append(victims, v.Object.Name)
				}
				got = found.Node.Name + ": " + strings.Join(victims, " ")
			}
			if got != tt.want {
				t.Errorf("evicts %q, want %q", got, tt.want)
			}
			if res := pl.Place(p, nodes); res.Node != nil {
				t.Error("the choice changed what is there")
			}
		})
	}
}

// TestPreemptSearchesForAnUnprotectedNode has more nodes on which a budget would be violated
// than are compared, and one behind them on which none is.
func TestPreemptSearchesForAnUnprotectedNode(t *testing.T) {
	var nodes []*core.Node
	for i := range 150 {
		name := fmt.Sprintf("n%03d", i)
		nodes = append(nodes, with(node(name), pod(name, requests("cpu", "4"), app("db"))))
	}
	nodes = append(nodes, with(node("z"), pod("z", requests("cpu", "4"), priority(5))))
	budget := core.Budget{Namespace: "default", Selector: labels.SelectorFromSet(labels.Set{"app": "db"}), Going: func(string) bool { return false }}
	found := core.NewPlacer().Preempt(pod("new", requests("cpu", "2"), priority(10)), nodes, []core.Budget{budget})
	if found == nil || found.Node.Name != "z" {
		t.Errorf("evicts %+v", found)
	}
}

// TestPreemptAnywhere has random pods evict others from random nodes: these are less important,
// all of them are in the way, and where none are found there is no node.
func TestPreemptAnywhere(t *testing.T) {
	sorts := [][]podOption{
		{requests("cpu", "1")}, {requests("cpu", "2"), app("w")}, {app("w"), apart("zone")}, {app("w"), even("zone", 1)},
		{hostPort("", 80)}, {app("w"), even("kubernetes.io/hostname", 1), requests("cpu", "1")}, {apart("kubernetes.io/hostname")},
	}
	randtest.Check(t, func(t *rapid.T) {
		var nodes []*core.Node
		pods := map[*core.Node][]*core.Pod{}
		for i := range rapid.IntRange(1, 5).Draw(t, "nodes") {
			n := node(fmt.Sprint("n", i), label("zone", rapid.SampledFrom([]string{"a", "b"}).Draw(t, "zone")))
			for j := range rapid.IntRange(0, 4).Draw(t, "pods") {
				p := pod(fmt.Sprint(n.Name, "-", j), append([]podOption{priority(int32(rapid.SampledFrom([]int{0, 5, 20}).Draw(t, "priority")))}, rapid.SampledFrom(sorts).Draw(t, "sort")...)...)
				n.Add(p)
				pods[n] = append(pods[n], p)
			}
			nodes = append(nodes, n)
		}
		p := pod("new", append([]podOption{priority(10)}, rapid.SampledFrom(sorts).Draw(t, "new")...)...)
		pl := core.NewPlacer()
		if pl.Place(p, nodes).Node != nil {
			return
		}
		found := pl.Preempt(p, nodes, nil)
		if found == nil {
			for _, n := range nodes {
				below := slices.DeleteFunc(slices.Clone(pods[n]), func(o *core.Pod) bool { return *o.Object.Spec.Priority >= 10 })
				for _, o := range below {
					n.Remove(o)
				}
				if core.Fits(p, n, nodes) {
					t.Fatalf("nobody is evicted, though %s could be had", n.Name)
				}
				with(n, below...)
			}
			return
		}
		for _, v := range found.Victims {
			if *v.Object.Spec.Priority >= 10 {
				t.Fatalf("%s is as important", v.Object.Name)
			}
			found.Node.Remove(v)
		}
		if !core.Fits(p, found.Node, nodes) {
			t.Fatalf("the pod does not fit on %s without %d others", found.Node.Name, len(found.Victims))
		}
		for _, v := range found.Victims {
			found.Node.Add(v)
			if core.Fits(p, found.Node, nodes) {
				t.Fatalf("%s is evicted in vain", v.Object.Name)
			}
			found.Node.Remove(v)
		}
	})
}

// TestNominationCountsForOthers has a pod for which room is kept keep others away as if it ran.
func TestNominationCountsForOthers(t *testing.T) {
	for name, rule := range map[string]podOption{"affinity": apart("zone"), "spread": even("zone", 1)} {
		nodes := []*core.Node{node("a", label("zone", "a")), node("b", label("zone", "b"), cordoned)}
		nodes[0].Nominate(pod("first", app("w"), rule, priority(5)))
		if got := core.NewPlacer().Place(pod("second", app("w"), rule, priority(5)), nodes); got.Node != nil {
			t.Errorf("%s: runs on %s beside the first", name, got.Node.Name)
		}
		if got := core.NewPlacer().Place(pod("urgent", app("w"), rule, priority(6)), nodes); got.Node == nil {
			t.Errorf("%s: a more important pod is kept away: %s", name, got.Message())
		}
	}
}

// TestNomination keeps room for a pod, which more important ones may take.
func TestNomination(t *testing.T) {
	n := node("a")
	n.Nominate(pod("first", requests("cpu", "3"), priority(5)))
	pl := core.NewPlacer()
	for name, tt := range map[string]struct {
		pod  *core.Pod
		want bool
	}{
		"less important": {pod("p", requests("cpu", "2")), false},
		"as important":   {pod("p", requests("cpu", "2"), priority(5)), false},
		"more important": {pod("p", requests("cpu", "2"), priority(6)), true},
		"small":          {pod("p", requests("cpu", "1")), true},
		"itself":         {pod("first", requests("cpu", "3"), priority(5)), true},
	} {
		if got := pl.Place(tt.pod, []*core.Node{n}).Node != nil; got != tt.want {
			t.Errorf("%s: %v", name, got)
		}
	}
	n.RemoveNomination("uid-first")
	if pl.Place(pod("p", requests("cpu", "2")), []*core.Node{n}).Node == nil || !n.Empty() {
		t.Error("room is kept for nobody")
	}
}
