package core_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/services/scheduler/core"
)

// checkFindings compares the findings of an unschedulable pod with those parsed from its message.
func checkFindings(t *testing.T, res core.Result) {
	t.Helper()
	if res.Node != nil {
		return
	}
	if parsed := cause.OfScheduling(res.Message()); !slices.Equal(res.Findings(), parsed) {
		t.Errorf("%s\nattached %+v\nparsed   %+v", res.Message(), res.Findings(), parsed)
	}
}

func TestFindings(t *testing.T) {
	nodes := []*core.Node{
		node("a", taint("k", "v", corev1.TaintEffectNoSchedule)),
		node("b", taint("k", "v", corev1.TaintEffectNoSchedule)),
		node("c", taint("gpu", "", corev1.TaintEffectNoExecute)),
		node("d", taint("unreported", "", corev1.TaintEffectNoSchedule), cordoned),
		with(node("e", label("zone", "e")), pod("q", app("w"))),
		with(node("f", label("zone", "f")), pod("r", app("w"))),
	}
	res := core.NewPlacer().Place(pod("p", app("w"), apart("zone")), nodes)
	var got []finding.Args
	for _, f := range res.Findings() {
		got = append(got, f.Args)
	}
	want := []finding.Args{
		{Fault: finding.UntoleratedTaint, Key: "gpu", Nodes: 1},
		{Fault: finding.Cordoned, Nodes: 1},
		{Fault: finding.AntiAffinity, Nodes: 2},
		{Fault: finding.UntoleratedTaint, Key: "k", Value: "v", Nodes: 2},
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s\ngot  %+v\nwant %+v", res.Message(), got, want)
	}
	checkFindings(t, res)
	checkFindings(t, core.Result{Total: 1, Blocked: `PodGroup "train" does not exist`})
	checkFindings(t, core.Result{Total: 1, Reasons: map[string]int{"node(s) didn't satisfy existing pods anti-affinity rules": 1}})
}
