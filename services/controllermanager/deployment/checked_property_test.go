package deployment_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"pgregory.net/rapid"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/testing/randtest"
)

// TestCheckedRolloutsSurviveRandomHistories disturbs a rollout at random moments. Besides the invariants that
// cluster checks after every decision, the verdict depends only on the last template, and a rollback returns to the
// last revision that succeeded.
func TestCheckedRolloutsSurviveRandomHistories(t *testing.T) {
	for strategy, options := range map[rollout.Strategy][]string{
		rollout.Rolling:   {rollout.ObserveAnnotation, "4s"},
		rollout.Canary:    {rollout.StepsAnnotation, "10% 3s, 50% 3s"},
		rollout.BlueGreen: {rollout.ObserveAnnotation, "3s", rollout.SwitchBackAnnotation, "4s"},
	} {
		t.Run(string(strategy), func(t *testing.T) {
			t.Parallel()
			randtest.Check(t, func(rt *rapid.T) {
				h := &history{stable: "v1", images: []string{"v1", "v2", "v3", "unready", "crashing", "erring"}}
				if strategy == rollout.Rolling {
					h.images = h.images[:5] // It divides no traffic, so it sees no errors.
				}
				surge := fencepost(rt, "surge")
				if strategy == rollout.BlueGreen && strings.HasPrefix(surge.String(), "0") {
					surge = intstr.FromInt32(1) // Admission rejects 0.
				}
				h.cluster = newCluster(t, rapid.Int32Range(1, 12).Draw(rt, "replicas"), surge, fencepost(rt, "unavailable"),
					append([]string{rollout.StrategyAnnotation, string(strategy), rollout.ReadyTimeoutAnnotation, "8s"}, options...)...)
				h.fail = rt
				h.image(rapid.SampledFrom(h.images[1:]).Draw(rt, "image"))
				for i := range rapid.IntRange(1, 80).Draw(rt, "steps") {
					h.act(rt, rapid.SampledFrom(actions()).Draw(rt, fmt.Sprint("action", i)))
					rt.Log(h.cluster)
				}
				h.finish(rt)
			})
		})
	}
}

func actions() []string {
	return slices.Concat(slices.Repeat([]string{"second", "second", "decide", "run", "report", "ready"}, 3),
		[]string{"stale", "stale", "kill", "apply", "scale", "image", "pause"})
}

type history struct {
	*cluster
	images []string
	// stable is the last image that succeeded.
	stable string
	// last is the previous state of the newest set, and revision was its revision.
	last      rollout.State
	revision  string
	lastImage string
}

func (h *history) act(rt *rapid.T, action string) {
	h.caches = append(h.caches, h.observe())
	switch action {
	case "second":
		h.wait(1)
	case "decide":
		h.reconcile(h.observe())
	case "kill":
		h.blindUntil = h.now.Add(time.Duration(rapid.IntRange(1, 15).Draw(rt, "blind")) * time.Second)
		fallthrough
	case "stale": // Each cache lags by its own amount.
		some := rapid.IntRange(max(0, len(h.caches)-8), len(h.caches)-1)
		o := h.caches[some.Draw(rt, "pods")]
		o.Deployment, o.Sets = h.caches[some.Draw(rt, "deployment")].Deployment, h.caches[some.Draw(rt, "sets")].Sets
		h.reconcile(o)
	case "apply":
		h.change(func(*appsv1.Deployment) {})
	case "scale":
		h.scale(rapid.Int32Range(1, 12).Draw(rt, "replicas"))
	case "image":
		h.image(rapid.SampledFrom(h.images).Draw(rt, "image"))
	case "pause":
		h.pause(!h.d.Spec.Paused)
	case "ready":
		h.start(1)
	default:
		h.world.act(rt, action)
	}
	h.track(rt)
}

func (h *history) track(rt *rapid.T) {
	image, state, revision := imageOf(h.newest()), h.state(), h.newest().Annotations["deployment.kubernetes.io/revision"]
	if revision == h.revision && (state.Attempt != h.last.Attempt || state.Step < h.last.Step || (h.last.Phase.Final() && state.Phase != h.last.Phase)) {
		rt.Fatalf("the rollout of one template went from %s to %s", &h.last, state)
	}
	// A promoted revision that serves becomes the stable revision when another template replaces it.
	promoted := h.last.Phase == rollout.Promoting && (h.last.Strategy != rollout.BlueGreen || h.last.Weight() == 100)
	if set := h.set(h.lastImage); revision != h.revision && promoted && set != nil && state.Stable == set.Name {
		h.stable = h.lastImage
	}
	if revision != h.revision && h.last.Weight() == 100 && image != h.stable && h.stable != h.lastImage {
		rt.Fatalf("the traffic returned from %s to %s: %s", h.lastImage, h.stable, h.cluster)
	}
	h.last, h.revision, h.lastImage = *state, revision, image
	switch {
	case state.Phase == rollout.RolledBack && strings.HasPrefix(image, "v"):
		rt.Fatalf("a good image failed: %s", h.cluster)
	case image == "erring" && state.Strategy == rollout.Canary && state.Step > 0:
		rt.Fatalf("a canary with errors passed its first step: %s", h.cluster)
	// Blue-green sees errors only after its switch, so a bad image can become stable before its verdict.
	case state.Phase == rollout.Succeeded && !strings.HasPrefix(image, "v") && state.Steps > 0 && image != h.stable:
		rt.Fatalf("a bad image succeeded: %s", h.cluster)
	case state.Phase == rollout.Succeeded:
		h.stable = image
	case state.Phase == "" && image != h.stable:
		rt.Fatalf("%s is rolled out without checks: %s", image, h.cluster)
	case state.Phase != "" && state.Stable != h.set(h.stable).Name:
		rt.Fatalf("the stable set is %s, want %s", h.named(state.Stable), h.stable)
	}
}

func (h *history) finish(rt *rapid.T) {
	h.pause(false)
	image, n := h.d.Spec.Template.Spec.Containers[0].Image, *h.d.Spec.Replicas
	for range 150 {
		h.wait(1)
		h.track(rt)
		winner, outcome := image, "succeeds"
		if !strings.HasPrefix(image, "v") && image != h.stable {
			winner, outcome = h.stable, "fails"
		}
		if asked, _ := h.sums(); asked == n && h.actual[h.set(winner).Name].available == n && h.state().Traffic == nil && h.kubectl() == outcome {
			return
		}
	}
	rt.Fatalf("the rollout of %s does not end: %s: %s", image, h.cluster, h.state())
}
