package deployment_test

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/rollout"
)

// TestReportedRolloutProblems replays what users have reported about Argo Rollouts and Flagger.
func TestReportedRolloutProblems(t *testing.T) {
	awaiting := stage{image("v2"), 5, "v1=9(9) v2=1(1) AwaitingApproval 10%"}
	// An unchecked rollout makes a broken revision the only one.
	broken := func(c *cluster) {
		c.scale(0)
		c.wait(5)
		c.image("unready")
		c.wait(5)
		c.scale(10)
	}
	for name, tc := range map[string]struct {
		strategy string
		stages   []stage
	}{
		"argo-rollouts 1292: an abort after the verdict keeps the pods": {"canary", []stage{
			awaiting, {request(rollout.PromoteFull), 15, "v2=10(10) Succeeded"}, {request(rollout.Abort), 15, "v2=10(10) Succeeded"},
		}},
		"argo-rollouts 1415: scaling while the canary starts keeps the stable pods": {"canary", []stage{
			{image("unready"), 5, "v1=10(10) unready=1(0) Starting 1%"},
			{scale(20), 5, "v1=20(20) unready=2(0) Starting 1%"}, {scale(4), 5, "v1=4(4) unready=1(0) Starting 1%"},
		}},
		"argo-rollouts 1690 and 1852, flagger 784: a new template starts at the first step": {"canary", []stage{
			awaiting, {request(rollout.Promote), 10, "v1=5(5) v2=5(5) AwaitingApproval 50%"},
			{image("v3"), 20, "v1=9(9) v3=1(1) AwaitingApproval 10%"},
			{request(rollout.Abort), 10, "v1=10(10) v3=0(0) RolledBack"},
		}},
		"argo-rollouts 4461, flagger 1588: an abort ends a promotion that is stuck": {"canary", []stage{
			{image("unready"), 5, "v1=10(10) unready=1(0) Starting 1%"},
			{request(rollout.PromoteFull), 10, "v1=10(10) unready=3(0) Promoting 1%"},
			{request(rollout.Abort), 10, "v1=10(10) unready=0(0) RolledBack"},
		}},
		"argo-rollouts 4973: a scale-up after an abort starts no failed pod": {"canary", []stage{
			awaiting, {request(rollout.Abort), 10, "v1=10(10) v2=0(0) RolledBack"},
			{scale(30), 1, "v1=30(30) v2=0(0) RolledBack"},
		}},
		"argo-rollouts 1337: an abort in a later step removes every failed pod": {"canary", []stage{
			awaiting, {request(rollout.Promote), 10, "v1=5(5) v2=5(5) AwaitingApproval 50%"},
			{request(rollout.Abort), 15, "v1=10(10) v2=0(0) RolledBack"},
		}},
		"argo-rollouts 1774 and 3110: a canary replaces a broken stable revision": {"canary", []stage{
			{broken, 5, "unready=10(0)"}, {image("v2"), 10, "unready=9(0) v2=1(1) AwaitingApproval 10%"},
			{request(rollout.PromoteFull), 20, "v2=10(10) Succeeded"},
		}},
		"argo-rollouts 2050: the stable pods stay while the canary lacks pods": {"canary", []stage{
			awaiting, {capacity(10), 1, awaiting.want}, {minAvailable(10), 1, awaiting.want},
			{request(rollout.Promote), 30, "v1=9(9) v2=4(1) Starting 10%"},
		}},
		"flagger 574: a change of the replicas with the template applies to both sides": {"canary", []stage{
			{func(c *cluster) { c.scale(20); c.image("v2") }, 10, "v1=18(18) v2=2(2) AwaitingApproval 10%"},
			{request(rollout.PromoteFull), 15, "v2=20(20) Succeeded"},
		}},
		"flagger 869: the traffic returns only as the stable pods become available": {"canary", []stage{
			awaiting, {request(rollout.Promote), 10, "v1=5(5) v2=5(5) AwaitingApproval 50%"},
			{request(rollout.Abort), 1, "v1=10(10) v2=3(3) RolledBack 37%"}, {nothing, 15, "v1=10(10) v2=0(0) RolledBack"},
		}},
		"flagger 874: a side without pods gets no traffic": {"blue-green", []stage{
			{image("unready"), 5, "v1=10(10) unready=10(0) Starting 0%"},
			{request(rollout.PromoteFull), 30, "v1=10(10) unready=10(0) Promoting 0%"},
			{nothing, 100, "v1=10(10) unready=0(0) RolledBack"},
		}},
		"flagger 379: a fix replaces a broken revision": {"blue-green", []stage{
			{broken, 5, "unready=10(0)"}, {image("v2"), 40, "unready=10(0) v2=10(10) Promoting 100%"},
			{request(rollout.Promote), 15, "v2=10(10) Succeeded"},
		}},
		"flagger 1152: a template annotation starts a failed rollout again": {"canary", []stage{
			awaiting, {request(rollout.Abort), 10, "v1=10(10) v2=0(0) RolledBack"},
			{annotate("example.com/build", "2"), 10, "v1=10(10) v2=0(0) RolledBack"},
			{func(c *cluster) {
				c.change(func(d *appsv1.Deployment) { d.Spec.Template.Annotations = map[string]string{"example.com/build": "2"} })
			}, 10, "v1=9(9) v2=0(0) v2=1(1) AwaitingApproval 10%"},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			annotations := []string{rollout.StrategyAnnotation, tc.strategy}
			if tc.strategy == "canary" {
				annotations = append(annotations, rollout.StepsAnnotation, "10% manual, 50% manual")
			}
			c := newCluster(t, 10, intstr.FromString("25%"), intstr.FromString("25%"), annotations...)
			for i, s := range tc.stages {
				s.do(c)
				c.wait(s.seconds)
				if c.String() != s.want {
					t.Fatalf("stage %d: %s, want %s\n%s", i, c, s.want, c.state())
				}
			}
		})
	}
}

// Kubernetes leaves a paused Deployment as it is, and never removes an annotation from a ReplicaSet.
func TestCheckedRolloutsDifferFromKubernetes(t *testing.T) {
	c := newCluster(t, 10, intstr.FromString("25%"), intstr.FromString("25%"),
		rollout.StrategyAnnotation, "canary", rollout.ReadyTimeoutAnnotation, "1h")
	c.image("unready")
	c.wait(5)
	if !slices.ContainsFunc(c.d.Status.Conditions, func(c appsv1.DeploymentCondition) bool {
		return c.Type == rollout.Condition && c.Reason == string(rollout.Starting)
	}) {
		t.Errorf("no condition has the phase: %v", c.d.Status.Conditions)
	}
	c.annotate(rollout.ReadyTimeoutAnnotation, "")
	c.wait(1)
	if c.newest().Annotations[rollout.ReadyTimeoutAnnotation] != "" {
		t.Errorf("the ReplicaSet keeps a removed annotation: %v", c.newest().Annotations)
	}
	c.pause(true)
	c.wait(130)
	if c.String() != "v1=10(10) unready=0(0) RolledBack" {
		t.Errorf("a paused rollout that fails its checks: %s", c)
	}
}
