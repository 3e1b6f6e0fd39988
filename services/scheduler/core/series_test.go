package core_test

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"pgregory.net/rapid"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/scheduler/core"
)

// TestSeries places random pods of a few sorts on random nodes, each alone and as one of a
// series, while others end: they go to the same nodes, and are refused for the same reasons.
func TestSeries(t *testing.T) {
	randtest.Check(t, func(t *rapid.T) {
		var specs []func() *core.Node
		for i := range rapid.IntRange(1, 12).Draw(t, "nodes") {
			cpu := fmt.Sprint(rapid.IntRange(1, 6).Draw(t, "cpu"))
			tainted, zone := rapid.Bool().Draw(t, "tainted"), rapid.SampledFrom([]string{"a", "b", ""}).Draw(t, "zone")
			pulled := rapid.Bool().Draw(t, "pulled")
			specs = append(specs, func() *core.Node {
				opts := []nodeOption{allocatable("cpu", cpu, "memory", "8Gi", "pods", "8"), label("host", fmt.Sprint(i))}
				if zone != "" {
					opts = append(opts, label("zone", zone), label(corev1.LabelTopologyZone, zone))
				}
				if pulled {
					opts = append(opts, hasImage)
				}
				if tainted {
					opts = append(opts, taint("x", "y", corev1.TaintEffectPreferNoSchedule))
				}
				return node(fmt.Sprintf("n%02d", i), opts...)
			})
		}
		cluster := func() []*core.Node {
			var out []*core.Node
			for _, make := range specs {
				out = append(out, make())
			}
			return out
		}
		sorts := [][]podOption{
			{app("a"), requests("cpu", "500m")}, {app("b"), requests("cpu", "1"), prefers("a")}, {app("a"), requests("cpu", "500m"), selector("zone", "b")},
			{requests("memory", "1Gi")}, {app("w"), apart("zone")}, {app("c"), hostPort("", 80)},
			{app("w"), together("zone")}, {app("w"), apart("host")}, {app("w"), even("zone", 1)}, {app("w"), even("host", 1), likes("zone", 5)},
			{app("w"), ratherEven, requests("cpu", "500m")}, {app("w"), likes("host", -5)},
			{replica("r"), requests("cpu", "500m")}, {replica("r"), requests("cpu", "500m"), usesImage}, {replica("r"), app("w"), requests("cpu", "500m")},
			{replica("s"), prefers("a")}, {replica("t"), selector("zone", "b")}, {replica("w"), likes("host", -5)}, {replica("w"), apart("host")},
			{app("w"), ratherEven, ratherEvenByNode}, {replica("u"), likes("zone", 5)},
		}
		var pods []*core.Pod
		for len(pods) < 60 {
			sort := rapid.SampledFrom(sorts).Draw(t, "sort")
			for range rapid.IntRange(1, 20).Draw(t, "pods") {
				pods = append(pods, pod(fmt.Sprint("p", len(pods)), sort...))
			}
		}
		alone, together := cluster(), cluster()
		one, many := core.NewPlacer(), core.NewPlacer()
		type run struct {
			pod             *core.Pod
			alone, together *core.Node
		}
		var running []run
		for i, p := range pods {
			for len(running) > 0 && rapid.IntRange(0, 3).Draw(t, "ends") == 0 {
				at := rapid.IntRange(0, len(running)-1).Draw(t, "which")
				ended := running[at]
				running = slices.Delete(running, at, at+1)
				ended.alone.Remove(ended.pod)
				ended.together.Remove(ended.pod)
				many.Changed(ended.together)
			}
			want, got := one.Place(p, alone), many.Next(p, together)
			if (want.Message() != got.Message() && want.Node == nil) || (want.Node == nil) != (got.Node == nil) {
				t.Fatalf("pod %d: %q, want %q", i, got.Message(), want.Message())
			}
			if want.Node == nil {
				continue
			}
			if want.Node.Name != got.Node.Name {
				t.Fatalf("pod %d goes to %s, want %s", i, got.Node.Name, want.Node.Name)
			}
			want.Node.Add(p)
			got.Node.Add(p)
			running = append(running, run{p, want.Node, got.Node})
		}
	})
}

// BenchmarkSeries places pods of one Deployment on 5,000 nodes in ten zones.
func BenchmarkSeries(b *testing.B) {
	for name, wants := range map[string]podOption{
		"basic": requests("cpu", "1m"), "affinity": together("zone"), "anti-affinity": apart("host"),
		"spread/zone": even("zone", 1), "spread/host": even("host", 1), "preferred": likes("host", -1),
	} {
		var nodes []*core.Node
		for i := range 5000 {
			nodes = append(nodes, node(fmt.Sprintf("n%04d", i), label("zone", fmt.Sprint(i%10)), label(corev1.LabelTopologyZone, fmt.Sprint(i%10)), label("host", fmt.Sprint(i))))
		}
		for how, place := range map[string]func(*core.Placer, *core.Pod) core.Result{
			"alone":    func(pl *core.Placer, p *core.Pod) core.Result { return pl.Place(p, nodes) },
			"together": func(pl *core.Placer, p *core.Pod) core.Result { return pl.Next(p, nodes) },
		} {
			b.Run(name+"/"+how, func(b *testing.B) {
				pl, n := core.NewPlacer(), 0
				for b.Loop() {
					if n%256 == 0 {
						pl.Restart()
					}
					n++
					p := pod(fmt.Sprint(how, n), replica("w"), requests("cpu", "1m"), wants)
					if res := place(pl, p); res.Node != nil {
						res.Node.Add(p)
					}
				}
			})
		}
	}
}
