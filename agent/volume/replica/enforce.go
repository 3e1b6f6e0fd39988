package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// SandboxCreated fences a pod's new network namespace, if the pod already uses a leased volume. Call it before
// the namespace is connected.
func (n *Node) SandboxCreated(ctx context.Context, pod string) error {
	s := &n.leases
	defer s.lock()()
	until, limited := s.deadlines()[pod]
	if !limited {
		return nil
	}
	return n.cfg.Fence.Limit(ctx, pod, until)
}

// admit fences a pod that is about to mount a volume. If the pod cannot be fenced, the term is disarmed first.
func (s *leases) admit(ctx context.Context, handle, pod string) error {
	held, err := s.limit(ctx, handle, pod)
	if err == nil {
		return nil
	}
	if err := s.disarm(ctx, handle, held, err.Error()); err != nil {
		return fmt.Errorf("suspend automatic failover for a pod that cannot be fenced: %w", err)
	}
	_, err = s.limit(ctx, handle, pod)
	return err
}

func (s *leases) limit(ctx context.Context, handle, pod string) (lease, error) {
	defer s.lock()()
	s.admitted[handle] = pod
	l := s.byHandle[handle]
	if l == nil || l.ended {
		return lease{}, nil
	}
	err := s.node.cfg.Fence.Limit(ctx, pod, s.deadlines()[pod])
	return *l, err
}

// forget drops the lease of a volume that no pod uses.
func (s *leases) forget(handle string) {
	defer s.lock()()
	delete(s.byHandle, handle)
	delete(s.admitted, handle)
}

// deadlines returns, for each pod with a leased volume, the earliest end of its leases.
func (s *leases) deadlines() map[string]time.Time {
	deadlines := map[string]time.Time{}
	for handle, l := range s.byHandle {
		if l.ended {
			continue
		}
		for _, pod := range s.pods(handle) {
			until, limited := deadlines[pod]
			if !limited || l.until.Before(until) {
				deadlines[pod] = l.until
			}
		}
	}
	return deadlines
}

// enforce updates the fences of the selected leases' pods, and removes the selected leases that have ended.
func (s *leases) enforce(ctx context.Context, selected func(*lease) bool) error {
	var (
		deadlines map[string]time.Time
		ended     []string
		results   = map[string]error{}
		errs      []error
	)
	for handle, l := range s.byHandle {
		if !selected(l) {
			continue
		}
		if deadlines == nil {
			deadlines = s.deadlines()
		}
		l.installed = true
		for _, pod := range s.pods(handle) {
			err, done := results[pod]
			if !done {
				err = s.updateFence(ctx, pod, deadlines)
				results[pod] = err
			}
			if err != nil {
				l.installed = false
				errs = append(errs, fmt.Errorf("volume %s: %w", l.name, err))
				s.setLeaseError(l.uid, err)
			}
		}
		if l.ended && l.installed {
			ended = append(ended, handle)
		}
	}
	// The record changes last, so that a crash leaves no fence that the next process would not lift.
	if len(ended) > 0 {
		errs = append(errs, s.remove(ended))
	}
	return errors.Join(errs...)
}

// updateFence limits a pod that has a deadline, and lifts the fence of any other pod.
func (s *leases) updateFence(ctx context.Context, pod string, deadlines map[string]time.Time) error {
	until, limited := deadlines[pod]
	if !limited {
		return s.node.cfg.Fence.Lift(ctx, pod)
	}
	return s.node.cfg.Fence.Limit(ctx, pod, until)
}

// remove records that the volumes are no longer fenced, and then drops their leases.
func (s *leases) remove(handles []string) error {
	err := s.node.records.update(func(all map[string]Record) error {
		for handle, r := range all {
			if slices.Contains(handles, handle) {
				r.Fenced = false
				all[handle] = r
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, handle := range handles {
		delete(s.byHandle, handle)
	}
	return nil
}
