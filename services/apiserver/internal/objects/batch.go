package objects

import (
	"context"
	"sync"

	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// GetEach reads several objects with one linearizable read, and calls got with each result. As in a list,
// the objects' values are still packed.
func (s *Service) GetEach(ctx context.Context, targets []Target, got func(i int, o Stored, err error)) {
	view, err := s.views.read(ctx)
	if err != nil {
		err = unavailable(err)
	}
	s.getEach(ctx, view, err, targets, got)
}

// LatestView is the latest state, on a member that has it without contacting other members.
type LatestView struct {
	service *Service
	view    state.View
}

// Latest returns the latest state, or false if this member would have to contact other members.
func (s *Service) Latest() (LatestView, bool) {
	view, ok := s.replica.ReadNow()
	return LatestView{service: s, view: view}, ok
}

// GetEach calls got with the result of each read. It does not block.
func (n LatestView) GetEach(ctx context.Context, targets []Target, got func(i int, o Stored, err error)) {
	n.service.getEach(ctx, n.view, nil, targets, got)
}

// getEach reads from the view. If err is not nil, there is no view and every result is err.
func (s *Service) getEach(ctx context.Context, view state.View, err error, targets []Target, got func(i int, o Stored, err error)) {
	for i, t := range targets {
		stored, getErr := s.getOne(ctx, view, err, t)
		got(i, stored, getErr)
	}
}

func (s *Service) getOne(ctx context.Context, view state.View, unread error, t Target) (o Stored, err error) {
	defer panics.Recover(s.log, "reading an object", &err)
	if err := s.authorize(ctx, "get", t, nil); err != nil {
		return Stored{}, err
	}
	if unread != nil {
		return Stored{}, unread
	}
	return s.get(ctx, view, t)
}

// BatchResult is the result of one change in a batch.
type BatchResult struct {
	// Change is the change's index.
	Change int
	// Outcome of the change, unless Err is set.
	Outcome
	Err error
}

// BatchResultFunc receives the results of one or more changes. It may be called concurrently, and must not
// retain the slice.
type BatchResultFunc func(results ...BatchResult)

// Each applies a batch of independent changes, and returns when all results are reported. Changes that can be
// planned on the local state are proposed together. Changes that hit a conflict, or may have been rejected
// only because this member is stale, are then retried one by one.
func (s *Service) Each(ctx context.Context, changes []Change, report BatchResultFunc) {
	steps := make([]step, len(changes))
	var pending sync.WaitGroup
	again := func(i int) {
		pending.Go(func() { report(s.commitSingle(ctx, i, changes[i], steps[i])) })
	}
	plans := make([]*plan, 0, len(changes))
	results := make([]BatchResult, 0, len(changes)) // of the plans
	view, now := s.replica.Store().View(), s.now()
	for i, c := range changes {
		if handler, ok := s.virtualHandlerFor(c); ok {
			pending.Go(func() {
				o, err := s.createVirtual(ctx, c.Target, c.Create, handler, c.DryRun)
				report(BatchResult{Change: i, Object: o, Err: err})
			})
			continue
		}
		var err error
		if steps[i], err = s.changeStep(ctx, nil, c); err != nil {
			report(BatchResult{Change: i, Err: err})
			continue
		}
		p := s.committer.newPlan(view, now)
		outcome, err := p.take(steps[i])
		if err != nil || c.DryRun || p.Empty() {
			again(i)
			continue
		}
		if p.ledger.changed() {
			if namespace, ok := p.batchNamespace(); ok {
				pending.Go(func() { report(s.commitQueued(ctx, namespace, i, c, steps[i])) })
			} else {
				again(i)
			}
			continue
		}
		plans, results = append(plans, p), append(results, BatchResult{Change: i, Outcome: outcome})
	}
	settled := results[:0]
	for j, result := range s.committer.propose(ctx, plans) {
		a := results[j]
		if result.Err == nil && result.Result.GetFailedOperation() >= 0 {
			again(a.Change)
			continue
		}
		a.revise(result.Result)
		a.Err = result.Err
		settled = append(settled, a.viaSubresource(changes[a.Change]))
	}
	if len(settled) > 0 {
		report(settled...)
	}
	pending.Wait()
}

// commitSingle commits one change of the batch separately.
func (s *Service) commitSingle(ctx context.Context, i int, c Change, st step) (a BatchResult) {
	defer panics.Recover(s.log, "applying a change", &a.Err)
	a.Change = i
	outcomes, err := s.committer.commitFresh(ctx, c.DryRun, st)
	if err == nil {
		a.Outcome = outcomes[0]
	}
	a.Err = err
	return a.viaSubresource(c)
}

// commitQueued commits one change together with others that charge the same quotas.
func (s *Service) commitQueued(ctx context.Context, namespace string, i int, c Change, st step) (a BatchResult) {
	defer panics.Recover(s.log, "applying a change", &a.Err)
	a.Change = i
	outcomes, err := s.committer.commitBatched(ctx, namespace, []step{st})
	if err == nil {
		a.Outcome = outcomes[0]
	}
	a.Err = err
	return a.viaSubresource(c)
}

// viaSubresource converts the result's object to that of the subresource that was changed.
func (a BatchResult) viaSubresource(c Change) BatchResult {
	a.Object = a.Object.metadataFallback()
	if a.Err == nil && (c.Update != nil || c.Patch != nil) {
		a.Object, a.Err = viaSubresource(c.Target, a.Object)
	}
	return a
}

// propose applies each plan as a transaction, and converts failures to API errors.
func (c *committer) propose(ctx context.Context, plans []*plan) []replica.Outcome {
	outcomes := c.replica.ApplyAll(ctx, transactions(plans...))
	for i, o := range outcomes {
		if o.Err != nil {
			outcomes[i].Err = writeError(o.Err)
		}
	}
	return outcomes
}
