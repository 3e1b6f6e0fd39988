package cache_test

import (
	"fmt"
	"os"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/services/scheduler/cache"
	"github.com/musterhq/muster/services/scheduler/core"
)

// scenario is a cluster in testdata/kube-scheduler.yaml, which explains the format.
type scenario struct {
	Nodes     []*corev1.Node
	Services  []map[string]string
	Templates map[string]*corev1.Pod
	Steps     []step
}

type step struct {
	Template, Node string
	Scores         map[string][]int64
}

// plugins are in the order of the recorded scores, with kube-scheduler's weights.
var plugins = []struct {
	name   string
	weight int64
}{{"TaintToleration", 3}, {"NodeAffinity", 2}, {"PodAffinity", 2}, {"TopologySpread", 2}, {"LeastAllocated", 1}, {"BalancedAllocation", 1}, {"ImageLocality", 1}}

// TestScoresOfKubeScheduler replays placements that kube-scheduler made. The same nodes must be
// feasible, with the same scores, and the chosen node must have the highest total.
func TestScoresOfKubeScheduler(t *testing.T) {
	content, err := os.ReadFile("testdata/kube-scheduler.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var all []scenario
	if err := yaml.UnmarshalStrict(content, &all); err != nil || len(all) == 0 {
		t.Fatalf("%d scenarios: %v", len(all), err)
	}
	for i, s := range all {
		t.Run(fmt.Sprint(i), s.replay)
	}
}

func (s scenario) replay(t *testing.T) {
	c := cache.New(nil)
	for _, n := range s.Nodes {
		n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		c.SetNode(n)
	}
	for i, selector := range s.Services {
		c.SetService(nil, service(fmt.Sprint(i), selector))
	}
	for i, step := range s.Steps {
		p := s.Templates[step.Template].DeepCopy()
		p.Namespace, p.Name, p.UID = "default", fmt.Sprint("step-", i), types.UID(fmt.Sprint(i))
		verdicts, _ := c.Explain(core.NewPod(p))
		step.check(t, p.Name, verdicts, c.Place([]*core.Pod{core.NewPod(p)})[0])
		if step.Node != "" { // kube-scheduler breaks ties at random.
			bound := p.DeepCopy()
			bound.Spec.NodeName = step.Node
			c.SetPod(bound)
		}
	}
}

func (s step) check(t *testing.T, pod string, verdicts []core.Verdict, res core.Result) {
	totals, best := map[string]int64{}, int64(0)
	for _, v := range verdicts {
		want, scored := s.Scores[v.Node]
		if feasible := scored || v.Node == s.Node; v.Feasible != feasible {
			t.Fatalf("%s on %s: feasible is %v, want %v: %q", pod, v.Node, v.Feasible, feasible, v.Reasons)
		}
		for i, score := range want {
			if got := plugins[i].weight * v.Scores[plugins[i].name]; got != score {
				t.Errorf("%s on %s: %s is %d, want %d", pod, v.Node, plugins[i].name, got, score)
			}
			totals[v.Node] += score
		}
		best = max(best, totals[v.Node])
		if scored && v.Score != totals[v.Node]/12 {
			t.Errorf("%s on %s: the weighted mean is %d, want %d", pod, v.Node, v.Score, totals[v.Node]/12)
		}
	}
	if (res.Node == nil) != (s.Node == "") || (res.Node != nil && totals[res.Node.Name] != best) {
		t.Fatalf("%s: %s, but the totals are %v", pod, outcome(res), totals)
	}
}

func service(name string, selector map[string]string) *corev1.Service {
	return &corev1.Service{Namespace: "default", Name: name, Spec: corev1.ServiceSpec{Selector: selector}}
}
