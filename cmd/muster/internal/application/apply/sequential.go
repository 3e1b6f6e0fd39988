package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply/redeploy"
	"github.com/musterhq/muster/cmd/muster/internal/application/readiness"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/message/kubemessage"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// postponed is an object to retry later, with the reason.
type postponed struct {
	manifest.Manifest
	reason error
}

// Bounds of the backoff between retries.
const (
	minBackoff = 200 * time.Millisecond
	maxBackoff = 2 * time.Second
)

// applySequentially applies objects one at a time, and returns those that it applied. Objects whose
// dependencies are not ready are retried until ctx ends. all includes the manifests of the other waves.
func (cfg Config) applySequentially(ctx context.Context, manifests, all []manifest.Manifest, served []sdk.Kind) ([]readiness.Object, error) {
	r := &retryLoop{Config: cfg, expectations: expectationsOf(all), reported: map[string]bool{}, last: map[string]error{}}
	backoff := wait.Backoff{Initial: minBackoff, Max: maxBackoff}
	left := manifests
	for {
		done := len(r.written)
		waiting := r.round(ctx, cfg.plan(left, served, func(gvk schema.GroupVersionKind) bool { return r.expects(gvk, served) }))
		if len(waiting) == 0 || ctx.Err() != nil {
			return r.written, r.result(ctx, waiting)
		}
		if len(r.written) > done {
			backoff.Reset()
		} else {
			r.reportWaiting(waiting)
			wait.Sleep(ctx, backoff.Next())
		}
		left = left[:0:0]
		for _, w := range waiting {
			left = append(left, w.Manifest)
		}
		if now, err := cfg.Client.Kinds(ctx); err == nil {
			served = now
		}
	}
}

// retryLoop holds the state of applySequentially across rounds.
type retryLoop struct {
	Config
	expectations
	written  []readiness.Object
	failed   []error // permanent failures
	reported map[string]bool
	last     map[string]error // the last transient error, by object
}

// round tries each object once, and returns those to retry.
func (r *retryLoop) round(ctx context.Context, p plan) []postponed {
	r.failed = append(r.failed, p.rejected...)
	var waiting []postponed
	pendingNamespaces := map[string]bool{} // namespaces that do not exist yet
	if err := r.inspectExisting(ctx, &p); err != nil {
		p.first, p.blocked = nil, make([]error, len(p.manifests)) // The writes below hit the same error and report it.
	}
	for _, i := range manifest.Order(p.manifests) {
		m := p.manifests[i]
		err := cmp.Or(ctx.Err(), p.blocked[i])
		if err == nil {
			err = r.apply(ctx, m, p.batch([]int{i}))
		}
		switch {
		case err == nil:
		case ctx.Err() != nil:
			waiting = append(waiting, postponed{m, r.last[inNamespace(m)]})
		case isTransient(err) || (pendingNamespaces[m.Namespace] && apierrors.IsNotFound(err)):
			if m.Kind == "Namespace" {
				pendingNamespaces[m.Name] = true
			}
			r.last[inNamespace(m)] = err
			waiting = append(waiting, postponed{m, err})
		default:
			r.dropCRD(m)
			r.failed = append(r.failed, fmt.Errorf("%s (%s): %w%s", inNamespace(m), m.From, err, hint(err)))
		}
	}
	return append(waiting, p.postponed...)
}

// apply applies one object. It returns a terminatingError if the existing object is being deleted.
func (r *retryLoop) apply(ctx context.Context, m manifest.Manifest, b *batch) error {
	done, err := r.commit(ctx, b)
	if err != nil {
		return rejectedError{err}
	}
	last := b.last[0]
	stored, err := done.Metadata(last)
	if err != nil {
		return err
	}
	if stored.DeletionTimestamp != nil {
		return &terminatingError{stored.Finalizers}
	}
	r.warn(done.Warnings)
	r.printChange(m, done.Changes[last])
	r.written = append(r.written, written(m, done.Changes[last]))
	return nil
}

// rejectedError formats a rejection without the operation's index in the transaction.
type rejectedError struct{ error }

func (e rejectedError) Error() string { return sdk.Reason(e.error) }
func (e rejectedError) Unwrap() error { return e.error }

// isTransient reports whether a rejected object may be accepted later.
func isTransient(err error) bool {
	var terminating *terminatingError
	switch {
	case errors.As(err, &terminating), errors.Is(err, redeploy.ErrJobRunning), apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return true
	case apierrors.IsConflict(err): // retry a concurrent update, but not a field manager conflict
		return !apierrors.HasStatusCause(err, metav1.CauseTypeFieldManagerConflict)
	case apierrors.IsMethodNotSupported(err): // the CRD is being deleted
		return kubemessage.IsTerminatingCRD(err.Error())
	case apierrors.IsInternalError(err): // invalid manifests also cause internal errors
		return kubemessage.IsWebhookFailure(err.Error())
	}
	return sdk.IsRetryable(err) || sdk.IsNotServed(err) // the server may be lagging
}

// reportWaiting prints each reason for waiting once.
func (r *retryLoop) reportWaiting(waiting []postponed) {
	var reasons []string
	first, more := map[string]postponed{}, map[string]int{}
	for _, w := range waiting {
		reason := w.reason.Error()
		if _, ok := first[reason]; !ok {
			first[reason] = w
			reasons = append(reasons, reason)
		}
		more[reason]++
	}
	for _, reason := range reasons {
		if r.reported[reason] {
			continue
		}
		r.reported[reason] = true
		others := ""
		if n := more[reason] - 1; n > 0 {
			others = fmt.Sprintf(" and %d more", n)
		}
		_, _ = fmt.Fprintf(r.Err, "Waiting to apply %s%s: %s\n", inNamespace(first[reason].Manifest), others, reason)
	}
}

// result returns the final error after the last round.
func (r *retryLoop) result(ctx context.Context, waiting []postponed) error {
	failed, all := r.failed, len(r.written)+len(r.failed)+len(waiting)
	for _, w := range waiting {
		if w.reason != nil {
			failed = append(failed, fmt.Errorf("%s (%s): %w%s", inNamespace(w.Manifest), w.From, w.reason, hint(w.reason)))
		}
	}
	switch {
	case len(waiting) == 0 && len(failed) == 0:
		return nil
	case len(waiting) == 0:
		return fmt.Errorf("%d of %d objects were not applied:\n%w", len(failed), all, errors.Join(failed...))
	}
	text := "timed out"
	if !errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		text = "interrupted"
	}
	text = fmt.Sprintf("%s after applying %d of %d objects; apply again to continue", text, len(r.written), all)
	if len(failed) == 0 {
		return errors.New(text)
	}
	return fmt.Errorf("%s\n%w", text, errors.Join(failed...))
}
