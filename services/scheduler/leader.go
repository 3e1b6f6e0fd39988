package scheduler

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	resourcev1 "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/scheduler/core/devices"
)

// A precondition protects each ResourceClaim, but cannot keep two claims from getting one device. After a
// leader change, the previous leader must therefore allocate nothing more, and the new one must know
// everything that was allocated.
const (
	// catchUpDelay is how long all pods wait for a new leader to observe the allocations. Pods with devices
	// wait for as long as that takes.
	catchUpDelay = 100 * time.Millisecond
	// relistDelay is how long a new leader waits for a listed claim, which may have been deleted since.
	relistDelay = time.Second
)

// whileLeader returns an operation that changes nothing, and fails if another instance holds the Lease.
func (s *Scheduler) whileLeader() sdk.Operation {
	patch, _ := json.Marshal([]map[string]string{{"op": "test", "path": "/spec/holderIdentity", "value": s.cfg.Identity}}) // Strings always marshal.
	return sdk.PatchOp[*coordinationv1.Lease](metav1.NamespaceSystem, LeaseName, "", types.JSONPatchType, patch)
}

// catchUp suspends device allocation until the cache has every stored allocation, or ctx ends. The channel is
// closed then.
func (s *Scheduler) catchUp(ctx context.Context) <-chan struct{} {
	done := make(chan struct{})
	s.cache.RecordDevices(func(d *devices.Cache) { d.Behind = true })
	go func() {
		defer close(done)
		for s.waitSynced(ctx) == nil && ctx.Err() == nil && !s.observesAllocations(ctx) {
			wait.Sleep(ctx, catchUpDelay)
		}
	}()
	return done
}

// observesAllocations lists the allocated claims, and resumes allocation if the watch soon reports them all.
func (s *Scheduler) observesAllocations(ctx context.Context) bool {
	var missing []*resourcev1.ResourceClaim
	for claim, err := range sdk.All[*resourcev1.ResourceClaim](ctx, s.client, sdk.ListOptions{}) {
		if err != nil {
			s.log.Debug("listing ResourceClaims failed", "lease", LeaseName, "error", err)
			wait.Sleep(ctx, relistDelay)
			return false
		}
		if claim.Status.Allocation != nil {
			missing = append(missing, claim)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, relistDelay)
	defer cancel()
	for ctx.Err() == nil {
		s.cache.RecordDevices(func(d *devices.Cache) {
			missing = slices.DeleteFunc(missing, d.Has)
			d.Behind = len(missing) > 0
		})
		if len(missing) == 0 {
			return true
		}
		wait.Sleep(ctx, batchDelay)
	}
	return false
}
