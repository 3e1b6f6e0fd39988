package setrollout_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

// inEachKind runs a test for each way of replacing pods.
func inEachKind(t *testing.T, onFailure string, test func(c *cluster)) {
	for name, w := range map[string]workload{"DaemonSet": {daemon: true}, "surge": {daemon: true, surge: true}, "StatefulSet": {}, "Parallel": {parallel: true}} {
		t.Run(name, func(t *testing.T) { inCluster(t, checked(w, onFailure), test) })
	}
}

func TestSuccessWaitsForTheVerdict(t *testing.T) {
	inEachKind(t, "", func(c *cluster) {
		c.expect(rollout.Succeeded, "v1 v1 v1", success) // The first rollout is not observed.
		c.apply("v2")
		c.run(25 * time.Second)
		c.expect(rollout.Observing, "v2 v2 v2", waiting)
		c.run(10 * time.Second)
		c.expect(rollout.Succeeded, "v2 v2 v2", success)
		if revisions := list[*appsv1.ControllerRevision](c); len(revisions) != 1 {
			c.t.Errorf("%d revisions are left, want 1", len(revisions))
		}
	})
}

func TestRollback(t *testing.T) {
	inEachKind(t, "rollback", func(c *cluster) {
		for _, bad := range []string{"crash", "unready"} {
			c.apply(bad)
			c.run(130 * time.Second)
			c.expect(rollout.RolledBack, "v1 v1 v1", failure)
		}
		events := c.recorded("RolloutRolledBack")
		if len(events) != 2 || !strings.Contains(events[0], "Restarts: ") || !strings.Contains(events[1], "Readiness: ") {
			c.t.Errorf("events: %q", events)
		}
		c.apply("unready")
		c.scale(4)
		c.run(tick)
		c.expect(rollout.RolledBack, "v1 v1 v1 v1", failure)
		created := len(c.recorded("SuccessfulCreate"))
		c.apply("v1")
		c.run(tick)
		c.expect(rollout.Succeeded, "v1 v1 v1 v1", success)
		if len(c.recorded("SuccessfulCreate")) != created {
			c.t.Error("the return to the stable template replaced pods")
		}
	})
}

// Kubernetes' controllers ignore PodDisruptionBudgets. A budget must slow a rollout, but never stop it or its rollback.
func TestDisruptionBudgetLowersMaxUnavailable(t *testing.T) {
	for kind, set := range map[string]workload{"DaemonSet": {daemon: true}, "StatefulSet": {}, "Parallel": {parallel: true}} {
		for minAvailable, want := range map[int32]int{0: 3, 2: 2, 4: 1} {
			set.size, set.limit = 4, 3
			set := checked(set, "rollback")
			set.annotations[rollout.ObserveAnnotation] = "manual"
			t.Run(fmt.Sprint(kind, " with minAvailable ", minAvailable), func(t *testing.T) {
				inCluster(t, set, func(c *cluster) {
					must(sdk.Create(c.t.Context(), c.client, &policyv1.PodDisruptionBudget{
						Namespace: "default", Name: "a",
						Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{}, MinAvailable: new(intstr.FromInt32(minAvailable))},
					}))
					c.settle()
					most := 0
					c.changed = func([]*corev1.Pod) { most = max(most, set.size-podstate.Count(c.pods, podstate.Serving)) }
					c.apply("v2")
					c.run(tick)
					c.expect(rollout.AwaitingApproval, "v2 v2 v2 v2", waiting)
					during := most
					c.request(rollout.Abort)
					c.run(tick)
					c.expect(rollout.RolledBack, "v1 v1 v1 v1", failure)
					if during != want || most != set.limit {
						c.t.Errorf("%d pods were unavailable in the rollout and %d in the rollback, want %d and %d", during, most, want, set.limit)
					}
				})
			})
		}
	}
}

func TestHaltProtectsTouchedData(t *testing.T) {
	for name, test := range map[string]struct {
		set  workload
		want string
	}{
		"StatefulSet":  {checked(workload{}, ""), "v1 v1 unready?"},
		"DaemonSet":    {checked(workload{daemon: true}, "halt"), "unready? v1 v1"},
		"without data": {checked(workload{stateless: true}, ""), "v1 v1 v1"},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, test.set, func(c *cluster) {
				c.apply("unready")
				c.run(130 * time.Second)
				c.stop()
				for n := range 3 {
					c.evict(n)
				}
				c.start()
				c.run(tick)
				c.expect(rollout.Halted, test.want, failure)
				c.request(rollout.Abort)
				c.run(tick)
				c.expect(rollout.RolledBack, "v1 v1 v1", failure)
			})
		})
	}
}

func TestHaltedSetAcceptsAnotherTemplate(t *testing.T) {
	inEachKind(t, "halt", func(c *cluster) {
		c.apply("crash")
		c.run(20 * time.Second)
		c.expect(rollout.Halted, "", failure)
		c.apply("v1")
		c.run(tick)
		c.expect(rollout.Succeeded, "v1 v1 v1", success)
		c.apply("unready")
		c.run(time.Minute)
		c.apply("v2") // An ordered set waits for the unready pod until its timeout.
		c.run(2 * time.Minute)
		c.expect(rollout.Succeeded, "v2 v2 v2", success)
	})
}

// The return to the stable template succeeds before the unready pod is replaced, so no stable pod is left.
func TestTemplateIsCheckedAgainAfterABriefReturn(t *testing.T) {
	inCluster(t, checked(workload{size: 1}, "rollback"), func(c *cluster) {
		c.apply("unready")
		c.run(tick)
		c.apply("v1")
		c.expect(rollout.Succeeded, "unready?", waiting)
		c.apply("unready")
		c.run(5 * time.Minute)
		c.expect(rollout.RolledBack, "v1", failure)
	})
}

// Kubernetes does not scale down an OrderedReady StatefulSet while two of its excess pods are unready.
func TestExcessPodsDoNotBlockTheRollback(t *testing.T) {
	inCluster(t, checked(workload{}, "halt"), func(c *cluster) {
		c.apply("crash")
		c.run(20 * time.Second)
		c.expect(rollout.Halted, "crash? crash? crash?", failure)
		c.scale(1)
		c.request(rollout.Abort)
		c.run(tick)
		c.expect(rollout.RolledBack, "v1", failure)
	})
}

// The stable revision has no state if one change added both the checks and the failed template.
func TestExcessPodsDoNotBlockTheReturnToAnUncheckedRevision(t *testing.T) {
	set := checked(workload{}, "halt")
	checks := set.annotations
	set.annotations = nil
	inCluster(t, set, func(c *cluster) {
		c.set.annotations = checks
		c.apply("v2")
		c.run(tick)
		for _, pod := range c.pods[1:] {
			must(sdk.UpdateStatus(c.t.Context(), c.client, running(pod.DeepCopy(), false, 2)))
		}
		c.run(20 * time.Second)
		c.expect(rollout.Halted, "v2 v2? v2?", failure)
		c.set.size = 1
		c.apply("v1")
		c.run(tick)
		c.expect(rollout.Succeeded, "v1", success)
	})
}

func TestUnreadyStablePodsBlockTheScaleDown(t *testing.T) {
	inCluster(t, checked(workload{}, "halt"), func(c *cluster) {
		setReady := func(ready bool, pods ...*corev1.Pod) {
			for _, pod := range pods {
				must(sdk.UpdateStatus(c.t.Context(), c.client, running(pod.DeepCopy(), ready, 0)))
			}
			c.settle()
		}
		setReady(false, c.pods[1:]...)
		c.scale(1)
		c.run(time.Minute)
		if want := "v1 v1? v1?"; c.String() != want {
			c.t.Fatalf("pods %q, want %q", c, want)
		}
		setReady(true, c.pods[1])
		c.run(tick)
		c.expect(rollout.Succeeded, "v1", success)
	})
}

func TestRetryReplacesFailedPods(t *testing.T) {
	inEachKind(t, "halt", func(c *cluster) {
		c.set.down = "1"
		c.apply("v2")
		c.run(130 * time.Second)
		c.expect(rollout.Halted, "", failure)
		c.request(rollout.Retry)
		c.run(130 * time.Second)
		c.expect(rollout.Halted, "", failure) // The request acts once.
		c.set.down = ""
		c.request(rollout.Retry)
		c.run(40 * time.Second)
		c.expect(rollout.Succeeded, "v2 v2 v2", success)
		if _, state := c.state(); state.Attempt != 3 {
			c.t.Errorf("attempt %d, want 3", state.Attempt)
		}
	})
}

func TestManualApproval(t *testing.T) {
	inEachKind(t, "", func(c *cluster) {
		c.set.annotations[rollout.ObserveAnnotation] = "manual"
		for range 2 { // The second time, the request is for a revision that was pruned.
			c.apply("v2")
			c.run(time.Minute)
			c.expect(rollout.AwaitingApproval, "v2 v2 v2", waiting)
			request := c.set.annotations[rollout.RequestAnnotation]
			c.request(rollout.Promote)
			c.expect(rollout.Succeeded, "v2 v2 v2", success)
			if request == c.set.annotations[rollout.RequestAnnotation] {
				c.t.Fatal("two rollouts have the same position")
			}
			request = c.set.annotations[rollout.RequestAnnotation]
			c.apply("v3")
			c.request(rollout.PromoteFull)
			c.run(tick)
			c.expect(rollout.Succeeded, "v3 v3 v3", success)
			c.apply("v4") // Now v2 is not the previous revision.
			c.request(rollout.PromoteFull)
			c.run(tick)
			c.set.annotations[rollout.RequestAnnotation] = request
		}
	})
}

func TestPartitionKeepsTheStableRevision(t *testing.T) {
	inCluster(t, checked(workload{partition: 2}, ""), func(c *cluster) {
		c.apply("v2")
		c.run(40 * time.Second)
		c.expect(rollout.Succeeded, "v1 v1 v2", success)
		c.set.partition = 0
		c.apply("v2")
		c.run(tick)
		c.expect(rollout.Observing, "v2 v2 v2", waiting)
		c.request(rollout.Abort)
		c.run(tick)
		c.expect(rollout.RolledBack, "v1 v1 v1", failure)
	})
}

func TestTemplateWithoutPodsIsCheckedLater(t *testing.T) {
	inCluster(t, checked(workload{}, "rollback"), func(c *cluster) {
		c.scale(0)
		c.run(tick)
		c.apply("crash")
		c.expect(rollout.Succeeded, "", success)
		c.scale(2)
		c.run(20 * time.Second)
		c.expect(rollout.RolledBack, "v1 v1", failure)
	})
}

func TestOnDeleteDeletesNoPod(t *testing.T) {
	for _, daemon := range []bool{false, true} {
		inCluster(t, checked(workload{daemon: daemon, onDelete: true}, "rollback"), func(c *cluster) {
			c.apply("crash")
			c.evict(1)
			c.run(20 * time.Second)
			c.expect(rollout.RolledBack, "v1 crash? v1", failure)
			c.evict(1)
			c.run(tick)
			c.expect(rollout.RolledBack, "v1 v1 v1", failure)
		})
	}
}

func TestFailedNodeDoesNotFailADaemonSet(t *testing.T) {
	inCluster(t, checked(workload{daemon: true, surge: true, limit: 2}, ""), func(c *cluster) {
		node := must(sdk.Get[*corev1.Node](c.t.Context(), c.client, "", "n1"))
		node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
		must(sdk.UpdateStatus(c.t.Context(), c.client, node))
		c.set.down = "1"
		c.apply("v2")
		c.run(3 * time.Minute)
		c.expect(rollout.Succeeded, "v2 v1 v2? v2", waiting)
	})
}

func TestAnnotationComesAndGoes(t *testing.T) {
	for _, daemon := range []bool{false, true} {
		set := checked(workload{daemon: daemon, parallel: true}, "rollback")
		annotations := set.annotations
		set.annotations = nil
		inCluster(t, set, func(c *cluster) {
			if _, state := c.state(); state != nil || c.outcome() != success {
				t.Errorf("without the annotation: state %v, clients see %q", state, c.outcome())
			}
			c.set.annotations = annotations
			c.apply("unready")
			c.run(130 * time.Second)
			c.expect(rollout.RolledBack, "v1 v1 v1", failure)
			annotations[rollout.StrategyAnnotation] = "invalid"
			c.apply("unready")
			c.run(tick)
			if _, state := c.state(); state != nil || c.outcome() != waiting || !strings.Contains(c.String(), "unready") || len(c.recorded("InvalidRolloutAnnotation")) == 0 {
				t.Errorf("with an invalid annotation: state %v, pods %q, clients see %q", state, c, c.outcome())
			}
		})
	}
}

func TestNoPodChangesBeforeTheStateIsStored(t *testing.T) {
	inEachKind(t, "", func(c *cluster) {
		c.stop()
		c.apply("v2")
		c.server.Fail(func(_ string, request any) error {
			if strings.Contains(fmt.Sprint(request), rollout.StateAnnotation) {
				return sdktest.Refuse(errors.New("disk full"))
			}
			return nil
		})
		c.start()
		c.run(tick)
		if c.String() != "v1 v1 v1" {
			c.t.Errorf("pods %q", c)
		}
	})
}

func TestReturnToThePreviousRevisionNeedsNoApproval(t *testing.T) {
	inEachKind(t, "", func(c *cluster) {
		c.set.annotations[rollout.ObserveAnnotation] = "manual"
		c.apply("v2")
		c.request(rollout.Promote)
		c.run(tick)
		c.apply("v1")
		c.run(tick)
		c.expect(rollout.Succeeded, "v1 v1 v1", success)
	})
}

func TestRejectedPodsFailTheRolloutUnlessAQuotaIsTheCause(t *testing.T) {
	inEachKind(t, "rollback", func(c *cluster) {
		cause := "violates PodSecurity"
		reject := func(image string) {
			c.server.Fail(func(_ string, request any) error {
				if text := fmt.Sprint(request); strings.Contains(text, appsv1.ControllerRevisionHashLabelKey) && strings.Contains(text, image) && !strings.Contains(text, "$patch") {
					return sdktest.Refuse(apierrors.NewForbidden(corev1.Resource("pods"), "a", errors.New(cause)))
				}
				return nil
			})
		}
		reject("forbidden")
		c.apply("forbidden")
		c.run(190 * time.Second)
		c.expect(rollout.RolledBack, "v1 v1 v1", failure)
		if events := c.recorded("RolloutRolledBack"); len(events) != 1 || !strings.Contains(events[0], "violates PodSecurity") {
			c.t.Errorf("events: %q", events)
		}
		c.stop()
		cause = "exceeded quota"
		c.start()
		c.request(rollout.Retry)
		c.run(150 * time.Second)
		c.expect(rollout.Starting, "", waiting)
		reject("another image")
		c.run(200 * time.Second)
		c.expect(rollout.Succeeded, "forbidden forbidden forbidden", success)
	})
}
