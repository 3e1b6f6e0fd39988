package deployment_test

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/rollout"
)

func (c *cluster) conditionOfType(kind appsv1.DeploymentConditionType) *appsv1.DeploymentCondition {
	i := slices.IndexFunc(c.d.Status.Conditions, func(c appsv1.DeploymentCondition) bool { return c.Type == kind })
	if i < 0 {
		return nil
	}
	return &c.d.Status.Conditions[i]
}

func TestCompletionOutlastsAPause(t *testing.T) {
	c := newCluster(t, 1, intstr.FromInt32(1), intstr.FromInt32(0), rollout.StrategyAnnotation, "rolling")
	first := c.newest().Name
	c.actual[first] = actual{replicas: 1} // The pod is evicted, and its replacement is Pending.
	c.capacity = -1
	c.wait(5)
	c.pause(true)
	c.wait(5)
	c.image("v2")
	c.wait(5)
	c.pause(false)
	c.wait(5)
	if c.state().Stable != first {
		t.Errorf("the first revision is not stable: %s", c)
	}
}

func TestCompletionConditionEndsWithThePause(t *testing.T) {
	c := newCluster(t, 1, intstr.FromInt32(1), intstr.FromInt32(0), rollout.StrategyAnnotation, "rolling")
	c.pause(true)
	c.wait(5)
	if c.conditionOfType(rollout.Condition) == nil {
		t.Errorf("during the pause: %v", c.d.Status.Conditions)
	}
	c.pause(false)
	c.wait(5)
	if c.conditionOfType(rollout.Condition) != nil {
		t.Errorf("after the pause: %v", c.d.Status.Conditions)
	}
}
