package pod_test

import (
	"slices"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/runtime"
)

func TestSnapshotsFollowRestarts(t *testing.T) {
	inBubble(t, []string{"busybox"}, func(t *testing.T, r *rig) {
		r.apply(simple("web", "serve"))
		first := r.manager.Snapshots()
		if len(first) != 1 || !slices.Equal(first, r.manager.Snapshots()) {
			t.Fatalf("the snapshots of an unchanged pod are %+v", first)
		}
		r.runtime.Kill("uid-web", "main", 1)
		r.after(time.Minute)
		now := r.manager.Snapshots()[0]
		if c := now.State.Containers[len(now.State.Containers)-1]; c.State != runtime.Running || c.Attempt != 1 || now.Status.ContainerStatuses[0].RestartCount != 1 {
			t.Errorf("after a restart: %+v, %+v", c, now.Status)
		}
		if c := first[0].State.Containers; len(c) != 1 || c[0].State != runtime.Running {
			t.Errorf("the earlier snapshot changed to %+v", c)
		}
	})
}
