package election

import (
	"context"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/sdk"
)

// try acquires or renews the lease. It returns false and no error if another candidate holds it.
func (e *elector) try(ctx context.Context) (held bool, err error) {
	now := time.Now()
	lease, err := sdk.Get[*coordinationv1.Lease](ctx, e.Client, e.Namespace, e.Name)
	if err != nil && !apierrors.IsNotFound(err) {
		return false, err
	}
	e.reads.Observe(time.Since(now))
	if err != nil {
		lease = nil
	} else {
		e.observe(lease)
		if holder(lease) != "" && holder(lease) != e.Identity && now.Before(e.expiry()) {
			return false, nil
		}
	}
	err = e.write(ctx, lease)
	return err == nil, err
}

// write makes this candidate the holder, unless the stored lease differs from lease. nil creates the lease.
func (e *elector) write(ctx context.Context, lease *coordinationv1.Lease) error {
	e.factor = 1
	if e.Peers != nil && e.Peers.Alone() {
		e.factor = aloneFactor
	}
	// No candidate observes the write before it is sent. A write that shortens the lease may be applied although
	// it fails, so its deadline applies immediately.
	now, valid := time.Now(), e.renewDeadline()
	deadline := now.Add(valid)
	if deadline.Before(e.deadline) {
		e.deadline = deadline
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	written, err := e.extend(ctx, lease, now, valid+e.LeaseDuration-e.RenewDeadline)
	e.fast = err == nil && valid == e.factor*e.RenewDeadline && renewReads*time.Since(now) <= valid
	if err != nil {
		return err
	}
	e.observe(written)
	e.deadline = deadline
	return nil
}

// extend keeps other candidates from taking the lease for a duration, and returns the lease as stored.
func (e *elector) extend(ctx context.Context, lease *coordinationv1.Lease, now time.Time, duration time.Duration) (*coordinationv1.Lease, error) {
	seconds := int32((duration + time.Second - 1) / time.Second)
	if lease == nil {
		return sdk.Create(ctx, e.Client, e.claim(nil, now, seconds))
	}
	if stored := e.heartbeat(ctx, lease, seconds); stored != nil {
		return stored, nil
	}
	return sdk.Update(ctx, e.Client, e.claim(lease, now, seconds))
}

// claim returns the lease with this candidate as its holder.
func (e *elector) claim(was *coordinationv1.Lease, now time.Time, seconds int32) *coordinationv1.Lease {
	micro := metav1.NewMicroTime(now)
	if was == nil {
		return &coordinationv1.Lease{
			Namespace: e.Namespace, Name: e.Name,
			Spec: coordinationv1.LeaseSpec{HolderIdentity: &e.Identity, LeaseDurationSeconds: &seconds,
				AcquireTime: &micro, RenewTime: &micro, LeaseTransitions: new(int32)},
		}
	}
	l := was.DeepCopy()
	l.Spec.LeaseDurationSeconds, l.Spec.RenewTime = &seconds, &micro
	if holder(was) != e.Identity {
		transitions := int32(1)
		if was.Spec.LeaseTransitions != nil {
			transitions += *was.Spec.LeaseTransitions
		}
		l.Spec.HolderIdentity, l.Spec.AcquireTime, l.Spec.LeaseTransitions = &e.Identity, &micro, &transitions
	}
	return l
}

// release lets a successor take over immediately. It is best effort, because the lease expires anyway.
func (e *elector) release() {
	if e.observed == nil || holder(e.observed) != e.Identity {
		return
	}
	e.giveUp(e.observed)
}

// giveUp clears the lease's holder if it is this candidate. If l is nil, it reads the lease first. A write
// that was canceled at shutdown may still have been applied, which makes l stale, so giveUp rereads the
// lease after a conflict.
func (e *elector) giveUp(l *coordinationv1.Lease) {
	ctx, cancel := context.WithTimeout(context.Background(), e.reads.Timeout(time.Second))
	defer cancel()
	for {
		var err error
		if l == nil {
			l, err = sdk.Get[*coordinationv1.Lease](ctx, e.Client, e.Namespace, e.Name)
		}
		if err == nil && holder(l) != e.Identity {
			return
		}
		if err == nil {
			l = l.DeepCopy()
			nobody, second, micro := "", int32(1), metav1.NewMicroTime(time.Now())
			l.Spec.HolderIdentity, l.Spec.LeaseDurationSeconds, l.Spec.RenewTime = &nobody, &second, &micro
			l, err = sdk.Update(ctx, e.Client, l)
		}
		switch {
		case err == nil:
			e.observe(l)
			return
		case !apierrors.IsConflict(err):
			e.log.Debug("lease not released", "error", err)
			return
		}
		l = nil
	}
}

func (e *elector) observe(l *coordinationv1.Lease) {
	if e.observed == nil || e.observed.ResourceVersion != l.ResourceVersion || e.observed.UID != l.UID {
		e.observed, e.observedAt = l, time.Now()
	}
}

// expiry returns when the lease expires unless a change is observed first.
func (e *elector) expiry() time.Time { return e.observedAt.Add(duration(e.observed)) }

func holder(l *coordinationv1.Lease) string {
	if l == nil || l.Spec.HolderIdentity == nil {
		return ""
	}
	return *l.Spec.HolderIdentity
}

func duration(l *coordinationv1.Lease) time.Duration {
	if l == nil || l.Spec.LeaseDurationSeconds == nil {
		return 0
	}
	return time.Duration(*l.Spec.LeaseDurationSeconds) * time.Second
}
