package deployment_test

import (
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
	for name, tc := range map[string]struct {
		edit   func(*cluster)
		stable bool
	}{
		"the condition alone": {stable: true, edit: func(c *cluster) {
			c.conditionOfType(appsv1.DeploymentProgressing).Message = "Other words"
		}},
		"the message alone, as at level 4": {stable: true, edit: func(c *cluster) {
			c.d.Status.Conditions = slices.DeleteFunc(c.d.Status.Conditions, func(c appsv1.DeploymentCondition) bool {
				return c.Type == rollout.Condition
			})
		}},
		"a later pause by v0.4.0": {stable: false, edit: func(c *cluster) {
			progressing := c.conditionOfType(appsv1.DeploymentProgressing)
			progressing.Message = "Deployment is paused"
			progressing.LastUpdateTime = metav1.NewTime(progressing.LastUpdateTime.Add(time.Second))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 1, intstr.FromInt32(1), intstr.FromInt32(0), rollout.StrategyAnnotation, "rolling")
			first := c.newest().Name
			c.actual[first] = actual{replicas: 1} // The pod is evicted, and its replacement is Pending.
			c.capacity = -1
			c.wait(5)
			c.pause(true)
			c.wait(5)
			tc.edit(c)
			c.image("v2")
			c.wait(5)
			c.pause(false)
			c.wait(5)
			if got := c.state().Stable == first; got != tc.stable {
				t.Errorf("the first revision is stable: %t, want %t (%s)", got, tc.stable, c)
			}
		})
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

func TestHoldCausesNoWritesAtLevel4(t *testing.T) {
	c := newCluster(t, 2, intstr.FromInt32(1), intstr.FromInt32(0), rollout.StrategyAnnotation, "rolling")
	c.hold = "a PVC was deleted"
	c.image("v2")
	c.wait(200)
	rollout.ToLevel4(c.newest())
	before := c.writes
	c.wait(5)
	if !c.state().Held() || c.writes != before {
		t.Errorf("%d writes for the state %s", c.writes-before, c.state())
	}
}
