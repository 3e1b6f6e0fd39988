package pod_test

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
)

func TestReadinessIsRestoredAfterNodeNotReady(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		ready := func() corev1.ConditionStatus {
			for _, c := range r.pod("web").Status.Conditions {
				if c.Type == corev1.PodReady {
					return c.Status
				}
			}
			return ""
		}
		callLost := func() {
			p := r.pod("web")
			for i := range p.Status.Conditions {
				if c := &p.Status.Conditions[i]; c.Type == corev1.PodReady {
					c.Status, c.Reason = corev1.ConditionFalse, "NodeNotReady"
				}
			}
			n, _ := strconv.Atoi(p.ResourceVersion)
			p.ResourceVersion = strconv.Itoa(n + 1)
			r.apply(p)
		}
		r.apply(simple("web", "serve"))
		r.lost.Store(true)
		callLost()
		r.after(2 * time.Minute)
		if got := ready(); got != corev1.ConditionFalse {
			t.Errorf("while the node counts as lost its pod is ready: %s", got)
		}
		r.lost.Store(false)
		r.manager.ResyncStatuses()
		synctest.Wait()
		if got := ready(); got != corev1.ConditionTrue {
			t.Errorf("after the node came back its pod is ready: %s", got)
		}
		callLost()           // with a stale view of the node
		r.after(time.Second) // Rewrites are rate-limited.
		if got := ready(); got != corev1.ConditionTrue {
			t.Errorf("after a late word its pod is ready: %s", got)
		}
	})
}

func TestUnreadyTimeRestartsWhenTheNodeReturns(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, r *rig) {
		r.apply(simple("web", "serve")) // The image cannot be pulled.
		r.after(time.Hour)
		marked := r.pod("web")
		condition(marked, corev1.PodReady).Reason = "NodeNotReady"
		version, _ := strconv.Atoi(marked.ResourceVersion)
		marked.ResourceVersion = strconv.Itoa(version + 1)
		r.apply(marked)
		if c := condition(r.pod("web"), corev1.PodReady); c.Reason != "ContainersNotReady" || time.Since(c.LastTransitionTime.Time) > time.Second {
			t.Errorf("the condition is %+v at %v", c, time.Now())
		}
	})
}

func TestPodsKeepRunningDuringAnAPIOutage(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.mu.Lock()
		r.cluster.down = true
		r.cluster.mu.Unlock()
		r.apply(simple("web", "serve"))
		r.after(time.Minute)
		if len(r.pod("web").Status.ContainerStatuses) != 0 {
			t.Fatal("the cluster was not away")
		}
		r.cluster.mu.Lock()
		r.cluster.down = false
		r.cluster.mu.Unlock()
		r.after(10 * time.Second)
		if p := r.pod("web"); p.Status.Phase != corev1.PodRunning {
			t.Errorf("status %+v", p.Status)
		}
	})
}
