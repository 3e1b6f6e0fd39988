package deployment_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/rollout"
)

// stage changes something, waits, and names the expected state.
type stage struct {
	do      func(*cluster)
	seconds int
	want    string
}

func image(name string) func(*cluster)        { return func(c *cluster) { c.image(name) } }
func scale(n int32) func(*cluster)            { return func(c *cluster) { c.scale(n) } }
func pause(paused bool) func(*cluster)        { return func(c *cluster) { c.pause(paused) } }
func request(a rollout.Action) func(*cluster) { return func(c *cluster) { c.request(a) } }
func annotate(k, v string) func(*cluster)     { return func(c *cluster) { c.annotate(k, v) } }
func nothing(*cluster)                        {}

func recreate(c *cluster) {
	c.change(func(d *appsv1.Deployment) {
		d.Spec.Strategy = appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}
	})
}

func (c *cluster) play(stages []stage) {
	for i, s := range stages {
		s.do(c)
		left := s.seconds
		for ; left > 50; left -= 20 { // Long waits take strides.
			c.wait(2)
			c.now = c.now.Add(18 * time.Second)
		}
		c.wait(left)
		if c.String() != s.want {
			c.t.Fatalf("stage %d: %s, want %s\n%s", i, c, s.want, c.state())
		}
	}
}

func TestCheckedRollouts(t *testing.T) {
	const key = rollout.StrategyAnnotation
	canary := []string{key, "canary", rollout.StepsAnnotation, "10% manual, 50% 20s"}
	blueGreen, rolling := []string{key, "blue-green"}, []string{key, "rolling"}
	halt := append([]string{rollout.OnFailureAnnotation, "halt"}, canary...)
	awaiting := stage{image("v2"), 5, "v1=9(9) v2=1(1) AwaitingApproval 10%"}
	for name, tc := range map[string]struct {
		replicas    int32
		annotations []string
		stages      []stage
	}{
		"approval outlasts the progress deadline": {10, canary, []stage{
			awaiting, {nothing, 700, awaiting.want},
			{request(rollout.Promote), 10, "v1=5(5) v2=5(5) Observing 50%"},
			{nothing, 30, "v2=10(10) Succeeded"},
		}},
		"abort, apply again, retry, promote in full": {10, canary, []stage{
			awaiting,
			{request(rollout.Abort), 2, "v1=10(10) v2=1(1) RolledBack 0%"},
			{image("v2"), 10, "v1=10(10) v2=0(0) RolledBack"},
			{request(rollout.Retry), 10, awaiting.want},
			{request(rollout.PromoteFull), 15, "v2=10(10) Succeeded"},
		}},
		"a request does not outlive its pruned ReplicaSet": {10, canary, []stage{
			awaiting, {request(rollout.Abort), 10, "v1=10(10) v2=0(0) RolledBack"},
			{image("v1"), 5, "v1=10(10)"}, awaiting,
		}},
		"the autoscaler follows the step, and after a failure grows only the stable set": {10, halt, []stage{
			awaiting, {scale(20), 5, "v1=18(18) v2=2(2) AwaitingApproval 10%"},
			{image("erring"), 15, "v1=20(20) erring=2(2) Halted 1%"},
			{scale(40), 5, "v1=38(38) erring=2(2) Halted 1%"},
			{request(rollout.Abort), 10, "v1=40(40) erring=0(0) RolledBack"},
		}},
		"no replicas": {10, canary, []stage{
			awaiting, {scale(0), 700, "v2=0(0) Starting 1%"}, {scale(10), 5, awaiting.want},
			{scale(0), 5, "v2=0(0) Starting 1%"}, {image("v3"), 5, "v3=0(0)"}, {scale(2), 5, "v3=2(2)"},
		}},
		"one replica": {1, canary, []stage{{image("v2"), 5, "v1=1(1) v2=1(1) AwaitingApproval 10%"}}},
		"a pause holds the step, and postpones a new template": {10, canary, []stage{
			awaiting, {request(rollout.Promote), 10, "v1=5(5) v2=5(5) Observing 50%"},
			{pause(true), 700, "v1=5(5) v2=5(5) Observing 50%"}, {image("v3"), 5, "v1=5(5) v2=5(5) Observing 50%"},
			{pause(false), 20, "v1=9(9) v3=1(1) AwaitingApproval 10%"},
		}},
		"the annotation is removed": {10, canary, []stage{awaiting, {annotate(key, ""), 15, "v2=10(10)"}}},
		"the annotation is added": {10, nil, []stage{
			{image("unready"), 5, "v1=8(8) unready=5(0)"}, {annotate(key, "rolling"), 200, "v1=8(8) unready=5(0)"},
			{image("crashing"), 15, "v1=10(10) crashing=0(0) RolledBack"},
		}},
		"the annotation is invalid": {10, []string{key, "canery"}, []stage{{image("v2"), 15, "v2=10(10)"}}},
		"blue-green switches, and switches back": {4, blueGreen, []stage{
			{image("v2"), 5, "v1=4(4) v2=4(4) Observing 0%"}, {nothing, 30, "v1=4(4) v2=4(4) Promoting 100%"},
			{request(rollout.Abort), 1, "v1=4(4) v2=4(4) RolledBack 0%"}, {nothing, 10, "v1=4(4) v2=0(0) RolledBack"},
			{request(rollout.Retry), 130, "v1=4(4) v2=4(4) Promoting 100%"}, {nothing, 45, "v2=4(4) Succeeded"},
		}},
		"undo to a revision from before the annotation": {4, blueGreen, []stage{
			{image("v2"), 35, "v1=4(4) v2=4(4) Promoting 100%"},
			{func(c *cluster) { c.image("v1"); c.annotate(key, "") }, 2, "v1=4(4) v2=4(4)"}, {nothing, 10, "v1=4(4)"},
		}},
		"rolling keeps one stable pod until the verdict": {10, rolling, []stage{
			{image("v2"), 15, "v1=1(1) v2=10(10) Observing"}, {nothing, 30, "v2=10(10) Succeeded"},
			{image("unready"), 100, "v2=8(8) unready=5(0) Starting"}, {nothing, 30, "v2=10(10) unready=0(0) RolledBack"},
		}},
		"the progress deadline rolls back": {10, append([]string{rollout.ReadyTimeoutAnnotation, "1h"}, rolling...), []stage{
			{image("unready"), 590, "v1=8(8) unready=5(0) Starting"}, {nothing, 30, "v1=10(10) unready=0(0) RolledBack"},
		}},
		"Recreate": {2, rolling, []stage{
			{recreate, 1, "v1=2(2)"}, {image("v2"), 1, "v2=0(0) Starting"}, {nothing, 5, "v2=2(2) Observing"},
			{request(rollout.Abort), 1, "v2=0(0) RolledBack"}, {nothing, 2, "v1=2(2) v2=0(0) RolledBack"},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, tc.replicas, intstr.FromString("25%"), intstr.FromString("25%"), tc.annotations...)
			c.play(tc.stages)
		})
	}
}

func TestVerdictReportsItsNumbers(t *testing.T) {
	c := newCluster(t, 10, intstr.FromInt32(1), intstr.FromInt32(0), rollout.StrategyAnnotation, "canary")
	c.image("erring")
	c.wait(15)
	const numbers = "Errors: 200 of 1001 requests failed (stable: 0 of 1001 requests failed)"
	if !slices.ContainsFunc(c.events, func(e string) bool { return strings.HasPrefix(e, "RolloutRolledBack") && strings.Contains(e, numbers) }) {
		t.Errorf("no event has the numbers: %q", c.events)
	}
	for _, condition := range c.d.Status.Conditions {
		if (condition.Type == "Stalled" || condition.Type == "Progressing") && !strings.Contains(condition.Message, numbers) {
			t.Errorf("%s: %s", condition.Type, condition.Message)
		}
	}
}

func TestMeasurementsAreStoredAtIntervals(t *testing.T) {
	c := newCluster(t, 10, intstr.FromInt32(1), intstr.FromInt32(0), rollout.StrategyAnnotation, "canary")
	c.image("v2")
	c.wait(10)
	c.writes = 0
	c.wait(40)
	if c.writes != 8 {
		t.Errorf("%d writes in 40 seconds, want 8", c.writes)
	}
}

func TestRollingWithQueryReportsNoErrorRate(t *testing.T) {
	c := newCluster(t, 2, intstr.FromInt32(1), intstr.FromInt32(0), rollout.StrategyAnnotation, "rolling", rollout.QueryAnnotation, "up == 0")
	c.image("v2")
	c.wait(10)
	var checks []string
	for _, result := range c.state().Results {
		checks = append(checks, result.Check)
	}
	if want := []string{"Readiness", "Restarts", "Query"}; !slices.Equal(checks, want) {
		t.Errorf("the checks are %q, want %q", checks, want)
	}
}

func TestDefaultPreviewHeaderCannotBeGuessed(t *testing.T) {
	seen := map[string]bool{}
	for _, uid := range []types.UID{"a", "b"} {
		c := newCluster(t, 2, intstr.FromInt32(1), intstr.FromInt32(0), rollout.StrategyAnnotation, "blue-green")
		c.d.UID = uid
		for _, name := range []string{"v2", "v3"} {
			c.image(name)
			c.wait(1)
			header := c.state().Traffic.Preview.Header
			c.wait(10)
			if seen[header] || len(header) != len("Muster-Preview=")+20 || c.state().Traffic.Preview.Header != header {
				t.Errorf("%s of %s: the header is %q, and later %q; others have %v", name, uid, header, c.state().Traffic.Preview.Header, seen)
			}
			seen[header] = true
		}
		c.annotate(rollout.CookieAnnotation, "a=b")
		c.wait(1)
		if c.state().Traffic.Preview != (rollout.Preview{Cookie: "a=b"}) {
			t.Errorf("with a cookie, the preview is %+v", c.state().Traffic.Preview)
		}
	}
}

// A pause overwrites the condition that says whether the first revision was complete.
func TestPauseDoesNotChangeTheStableRevision(t *testing.T) {
	for _, pauses := range []int{0, 1, 2} {
		for _, first := range []string{"completes", "unready-crashing"} {
			t.Run(fmt.Sprint(first, "/pauses=", pauses), func(t *testing.T) {
				c := newCluster(t, 0, intstr.FromInt32(1), intstr.FromInt32(0), rollout.StrategyAnnotation, "rolling")
				c.image(first)
				c.scale(1)
				c.wait(5)
				name := c.newest().Name
				c.actual[name], c.capacity = actual{replicas: 1}, -1 // The pod is evicted, and its replacement is Pending.
				c.wait(5)
				for range pauses {
					c.pause(false)
					c.wait(5)
					c.pause(true)
					c.wait(5)
				}
				c.image("v2")
				c.wait(5)
				c.pause(false)
				c.wait(5)
				if got, want := c.state().Stable == name, first == "completes"; got != want {
					t.Errorf("the first revision is stable: %t, want %t (%s)", got, want, c)
				}
			})
		}
	}
}

func TestPauseKeepsTheStableSetOfARolledBackTemplate(t *testing.T) {
	c := newCluster(t, 7, intstr.FromInt32(1), intstr.FromInt32(3), rollout.StrategyAnnotation, "rolling", rollout.ObserveAnnotation, "4s")
	c.play([]stage{{image("v2"), 3, "v1=1(1) v2=7(7) Observing"}})
	c.image("v1")
	c.wait(1)
	c.scale(9)
	c.pause(true)
	c.wait(1)
	c.image("v2")
	c.wait(10)
	if stable := c.set("v1"); stable == nil || *stable.Spec.Replicas != 9 {
		t.Errorf("got %s, want 9 pods of v1", c)
	}
}

func TestNextTemplateWaitsForTheWithdrawalOfAnEarlierCanary(t *testing.T) {
	c := newCluster(t, 4, intstr.FromInt32(1), intstr.FromInt32(0), rollout.StrategyAnnotation, "canary", rollout.StepsAnnotation, "10% 3s")
	c.play([]stage{
		{image("v2"), 30, "v2=4(4) Succeeded"},
		{image("v3"), 1, "v2=4(4) v3=1(1) Starting 1%"},
		{image("v2"), 1, "v2=4(4) v3=1(1) Succeeded"},
		{image("unready"), 1, "v2=4(4) v3=1(1) unready=0(0) Starting 1%"},
	})
}

func TestPauseKeepsAnEmptyStableSet(t *testing.T) {
	c := newCluster(t, 3, intstr.FromInt32(0), intstr.FromInt32(1), rollout.StrategyAnnotation, "rolling", rollout.ObserveAnnotation, "4s")
	c.play([]stage{{image("v2"), 3, "v1=1(1) v2=2(2) Observing"}})
	c.image("v1")
	c.reconcile(c.observe())
	c.scale(1)
	c.pause(true)
	c.wait(1)
	c.image("unready")
	c.wait(1)
	c.pause(false)
	c.wait(600)
	if stable := c.set("v1"); stable == nil || *stable.Spec.Replicas != 1 {
		t.Errorf("got %s, want a rollback to v1", c)
	}
}
