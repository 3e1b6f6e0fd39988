package revision

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/application"
)

const (
	// maxObjects limits the objects whose drift a record can show. Workloads come first.
	maxObjects = 2000
	// finishTimeout limits each last write of an interrupted deployment.
	finishTimeout = 3 * time.Second
)

// ErrReplaced ends a deployment whose revision is no longer the newest.
var ErrReplaced = errors.New("a later deployment of the application has replaced this deployment")

// ErrMayRecover is the failure of a deployment that has applied everything, and has not waited for a service that fails.
var ErrMayRecover = errors.New("a service does not work yet")

// Claim is the deployment of a revision. A nil Claim records nothing, and has no step that is done.
type Claim struct {
	Request
	// Number is the number of the revision.
	Number int

	store *Store
	// done has the steps of earlier attempts.
	done []string
	// applied has the objects of this attempt. The store's mutex guards it.
	applied []application.Object
}

// IsDone reports whether an earlier attempt of a Git source has done a step. A user's command repeats all steps.
func (c *Claim) IsDone(step string) bool { return c != nil && slices.Contains(c.done, step) }

// Value returns what follows a prefix in a step of an earlier attempt, or "".
func (c *Claim) Value(prefix string) string {
	if c == nil {
		return ""
	}
	for _, step := range c.done {
		if value, found := strings.CutPrefix(step, prefix); found {
			return value
		}
	}
	return ""
}

// Done notes that steps have applied objects. It fails with ErrReplaced after another client's claim.
func (c *Claim) Done(ctx context.Context, steps []string, applied ...application.Object) error {
	if c == nil {
		return nil
	}
	c.store.mu.Lock()
	c.applied = append(c.applied, applied...)
	c.store.mu.Unlock()
	if !c.isFromGit() { // Nothing retries a user's command.
		return nil
	}
	return c.update(ctx, func(next *application.Record) {
		newest := next.Newest()
		for _, step := range steps {
			if !slices.Contains(newest.Done, step) {
				newest.Done = append(newest.Done, step)
				newest.Outcome = ""
			}
		}
	})
}

// Finish stores the outcome of an attempt, and returns its error. The record keeps only the objects that are still declared.
func (c *Claim) Finish(ctx context.Context, failure error, isDeclared func(application.Object) bool) error {
	if c == nil || errors.Is(failure, ErrReplaced) {
		return failure
	}
	outcome := application.Succeeded
	switch {
	case failure != nil && errors.Is(context.Cause(ctx), context.Canceled):
		outcome = ""
	case failure != nil:
		outcome = application.Failed
	}
	err := c.update(ctx, func(next *application.Record) {
		next.Objects = slices.DeleteFunc(next.Objects, func(o application.Object) bool { return !isDeclared(o) })
		if newest := next.Newest(); outcome != "" {
			newest.Outcome = outcome
			newest.MayRecover = errors.Is(failure, ErrMayRecover)
		}
	})
	if failure != nil || errors.Is(err, ErrReplaced) {
		return failure
	}
	return err
}

// OfferRollback adds a rollback to the error of a finished deployment, if its revision has failed and an earlier one has succeeded.
func (c *Claim) OfferRollback(failure error) error {
	if c == nil || failure == nil {
		return failure
	}
	record := c.store.Record()
	action, isPossible := advice.RollBackOf(c.store.ID, &record)
	if !isPossible || record.Number() != c.Number || record.Newest().Outcome != application.Failed {
		return failure
	}
	return advice.Offer(failure, action)
}

func (c *Claim) update(ctx context.Context, change func(*application.Record)) error {
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
		defer cancel()
	}
	s := c.store
	err := s.retry(ctx, func() error {
		if s.record.Number() != c.Number {
			return ErrReplaced
		}
		next := clone(s.record)
		next.Objects = merge(next.Objects, c.applied)
		change(&next)
		return s.writeChanged(ctx, next, nil)
	})
	if err != nil && !errors.Is(err, ErrReplaced) {
		return fmt.Errorf("update configmap/%s: %w", s.ID.RecordName(), err)
	}
	return err
}

// merge replaces or adds objects, and orders them.
func merge(objects, applied []application.Object) []application.Object {
	byName := map[application.Object]application.Object{}
	for _, o := range slices.Concat(objects, applied) {
		name := o
		name.Fingerprint = ""
		byName[name] = o
	}
	merged := slices.SortedFunc(maps.Values(byName), func(a, b application.Object) int {
		return cmp.Or(cmp.Compare(len(b.Fingerprint), len(a.Fingerprint)),
			cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Group, b.Group))
	})
	return merged[:min(len(merged), maxObjects)]
}

// ObjectOf returns the entry for an object that the server has stored.
func ObjectOf(stored prune.Object) application.Object {
	o := application.Object{Group: stored.Kind.Group, Kind: stored.Kind.Kind, Namespace: stored.GetNamespace(), Name: stored.GetName()}
	if template := stored.Template(); template != nil {
		o.Fingerprint = application.Fingerprint(template)
	}
	return o
}
