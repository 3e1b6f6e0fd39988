package deployment_test

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/rollout"
)

func capacity(n int32) func(*cluster) { return func(c *cluster) { c.capacity = n } }

func minAvailable(n int32) func(*cluster) {
	return func(c *cluster) {
		spec := policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{}, MinAvailable: new(intstr.FromInt32(n))}
		c.budgets = []*policyv1.PodDisruptionBudget{{Spec: spec}}
	}
}

// rejected starts the rollout of an image whose pods the API server rejects.
func rejected(message string) func(*cluster) {
	return func(c *cluster) {
		c.image("unready")
		c.rejection = []appsv1.ReplicaSetCondition{{
			Type: appsv1.ReplicaSetReplicaFailure, Status: corev1.ConditionTrue, Message: message, LastTransitionTime: metav1.NewTime(c.now),
		}}
	}
}

func TestCheckedRolloutsWithOtherFeatures(t *testing.T) {
	const key = rollout.StrategyAnnotation
	canary := []string{key, "canary", rollout.StepsAnnotation, "50% manual"}
	blueGreen, rolling := []string{key, "blue-green"}, []string{key, "rolling"}
	released := func(name string) func(*cluster) {
		return func(c *cluster) {
			c.image(name)
			c.wait(10)
			c.request(rollout.Promote)
		}
	}
	tooLarge := func(c *cluster) {
		c.image("large")
		c.d.Spec.Template.Spec.NodeSelector = map[string]string{"size": "large"}
	}
	for name, tc := range map[string]struct {
		replicas, surge, unavailable int32
		annotations                  []string
		stages                       []stage
	}{
		"a canary without room to surge uses maxUnavailable": {2, 1, 1, canary, []stage{
			{capacity(2), 1, "v1=2(2)"}, {image("v2"), 10, "v1=1(1) v2=1(1) AwaitingApproval 50%"},
			{request(rollout.Promote), 15, "v2=2(2) Succeeded"},
		}},
		"rolling without room to surge uses maxUnavailable": {4, 1, 1, rolling, []stage{
			{capacity(4), 1, "v1=4(4)"}, {image("v2"), 20, "v1=1(1) v2=3(3) Observing"}, {nothing, 40, "v2=4(4) Succeeded"},
		}},
		"a wait for capacity outlasts the progress deadline": {2, 1, 0, canary, []stage{
			{capacity(2), 1, "v1=2(2)"}, {image("v2"), 700, "v1=2(2) v2=1(0) Starting 1%"},
			{capacity(3), 5, "v1=1(1) v2=1(1) AwaitingApproval 50%"},
		}},
		"blue-green waits for capacity": {2, 1, 1, blueGreen, []stage{
			{capacity(3), 1, "v1=2(2)"}, {image("v2"), 700, "v1=2(2) v2=2(1) Starting 0%"},
		}},
		"blue-green gives up the previous pods for the capacity that the new pods need": {2, 1, 0, blueGreen, []stage{
			{capacity(4), 1, "v1=2(2)"}, {image("v2"), 60, "v1=2(2) v2=2(2) Promoting 100%"},
			{func(c *cluster) { c.scale(3) }, 150, "v2=3(3) Succeeded"},
		}},
		"an unschedulable template that causes an outage is rolled back": {2, 1, 1, rolling, []stage{
			{recreate, 1, "v1=2(2)"}, {tooLarge, 100, "large=2(0) Starting"}, {nothing, 40, "v1=2(2) large=0(0) RolledBack"},
		}},
		"failed pods make room for the stable pods, one at a time": {4, 1, 0, canary, []stage{
			{capacity(5), 1, "v1=4(4)"}, {image("v2"), 10, "v1=2(2) v2=2(2) AwaitingApproval 50%"},
			{capacity(4), 1, "v1=2(2) v2=2(2) AwaitingApproval 50%"},
			{request(rollout.Abort), 50, "v1=3(2) v2=2(2) RolledBack 50%"}, {nothing, 40, "v1=4(3) v2=1(1) RolledBack 25%"},
			{nothing, 80, "v1=4(4) v2=0(0) RolledBack"},
		}},
		"only one failed pod goes if that makes no room": {4, 1, 0, canary, []stage{
			{image("v2"), 10, "v1=2(2) v2=2(2) AwaitingApproval 50%"}, {capacity(1), 1, "v1=2(2) v2=2(2) AwaitingApproval 50%"},
			{request(rollout.Abort), 700, "v1=4(2) v2=1(1) RolledBack 50%"},
		}},
		"a wait for held pods outlasts the progress deadline": {2, 1, 0, rolling, []stage{
			{recreate, 1, "v1=2(2)"}, {func(c *cluster) { c.hold = "a PVC is deleted"; c.image("v2") }, 700, "v1=2(2) v2=0(0) Starting"},
			{func(c *cluster) { c.hold = "" }, 40, "v2=2(2) Succeeded"},
		}},
		"the progress deadline starts again when a lost node returns": {2, 1, 0, rolling, []stage{
			{annotate(rollout.ReadyTimeoutAnnotation, "1h"), 1, "v1=2(2)"},
			{func(c *cluster) { c.lost = true; c.image("unready") }, 700, "v1=2(2) unready=1(0) Starting"},
			{func(c *cluster) { c.lost = false }, 500, "v1=2(2) unready=1(0) Starting"}, {nothing, 130, "v1=2(2) unready=0(0) RolledBack"},
		}},
		"a quota is no evidence": {2, 1, 0, canary, []stage{
			{rejected("pods is forbidden: exceeded quota: q"), 700, "v1=2(2) unready=1(0) Starting 1%"},
		}},
		"a forbidden pod is evidence": {2, 1, 0, canary, []stage{
			{rejected("pods is forbidden: violates PodSecurity"), 130, "v1=2(2) unready=0(0) RolledBack"},
		}},
		"a canary of one replica honours maxSurge 0": {1, 0, 1, canary, []stage{
			{image("v2"), 5, "v2=1(1) AwaitingApproval 99%"}, {request(rollout.Abort), 15, "v1=1(1) v2=0(0) RolledBack"},
		}},
		"a stored blue-green with maxSurge 0 acts as rolling": {2, 0, 1, blueGreen, []stage{
			{image("v2"), 10, "v1=1(1) v2=1(1) Observing"},
		}},
		"a disruption budget lowers maxUnavailable": {10, 1, 5, rolling, []stage{
			{minAvailable(9), 1, "v1=10(10)"}, {image("unready"), 10, "v1=9(9) unready=2(0) Starting"},
		}},
		"a budget that allows nothing does not stop a rollout without surge": {3, 0, 2, rolling, []stage{
			{minAvailable(3), 1, "v1=3(3)"}, {image("unready"), 10, "v1=2(2) unready=1(0) Starting"}, {image("v2"), 60, "v2=3(3) Succeeded"},
		}},
		"stable pods with an older configuration are kept while maxSurge allows": {4, 2, 1, canary, []stage{
			{func(c *cluster) { c.outdated = "v1" }, 1, "v1=4(4)"}, {image("v2"), 10, "v1=4(4) v2=2(2) AwaitingApproval 50%"},
		}},
		"a template after the switch leaves the traffic where it is": {2, 1, 0, blueGreen, []stage{
			{image("v2"), 40, "v1=2(2) v2=2(2) Promoting 100%"}, {image("unready"), 15, "v2=2(2) unready=2(0) Starting 0%"},
			{nothing, 130, "v2=2(2) unready=0(0) RolledBack"},
		}},
		"a change of strategy after the switch leaves the traffic where it is": {2, 1, 0, blueGreen, []stage{
			{image("v2"), 40, "v1=2(2) v2=2(2) Promoting 100%"}, {annotate(key, "canary"), 15, "v1=2(2) v2=2(2) Promoting 100%"},
			{nothing, 120, "v2=2(2) Succeeded"},
		}},
		"a promotion ends the time to switch back without replicas": {2, 1, 0, blueGreen, []stage{
			{image("v2"), 40, "v1=2(2) v2=2(2) Promoting 100%"}, {scale(0), 10, "v2=0(0) Promoting 100%"},
			{request(rollout.Promote), 5, "v2=0(0) Succeeded"},
		}},
		"a return to the previous revision skips the steps": {2, 1, 0, canary, []stage{
			{released("v2"), 15, "v2=2(2) Succeeded"}, {image("v1"), 10, "v1=2(2) Succeeded"},
		}},
		"a return does not wait for a switch back": {2, 1, 0, blueGreen, []stage{
			{released("v2"), 140, "v2=2(2) Succeeded"}, {image("v1"), 15, "v1=2(2) Succeeded"},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, tc.replicas, intstr.FromInt32(tc.surge), intstr.FromInt32(tc.unavailable), tc.annotations...)
			c.play(tc.stages)
			warned := slices.ContainsFunc(c.events, func(e string) bool { return strings.HasPrefix(e, "RolloutStrategyIgnored") })
			if warned != (tc.surge == 0 && tc.annotations[1] == "blue-green") {
				t.Errorf("events: %q", c.events)
			}
		})
	}
}
