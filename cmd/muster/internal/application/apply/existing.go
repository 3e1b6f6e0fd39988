package apply

import (
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply/redeploy"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// terminatingError means that an object cannot be applied because its predecessor is still being deleted.
type terminatingError struct{ finalizers []string }

func (e *terminatingError) Error() string {
	if len(e.finalizers) == 0 {
		return "the existing object is being deleted"
	}
	text := "the existing object is being deleted and is waiting for finalizers: " + strings.Join(e.finalizers, ", ")
	if slices.Contains(e.finalizers, volumebinding.ClaimProtection) || slices.Contains(e.finalizers, volumebinding.VolumeProtection) {
		text += ". To keep its data, follow " + volumebinding.RescueGuide + " before you delete a pod or a finalizer"
	}
	return text
}

// maxParallelGets limits concurrent requests for existing objects.
const maxParallelGets = 64

// inspectExisting fetches the existing objects of a plan. It records which are terminating, so that changes to
// them would be lost, and which need a field manager takeover first.
func (cfg Config) inspectExisting(ctx context.Context, p *plan) error {
	p.blocked, p.first = make([]error, len(p.manifests)), make([]*sdk.Operation, len(p.manifests))
	p.replacements = map[int]*replacement{}
	found := make([]*metav1.PartialObjectMetadata, len(p.manifests))
	var group errgroup.Group
	group.SetLimit(maxParallelGets)
	for i, m := range p.manifests {
		group.Go(func() error {
			objects := sdk.MetadataOf(cfg.Client, p.types[i])
			existing, err := objects.Get(ctx, m.Namespace, m.Name)
			switch {
			case apierrors.IsNotFound(err), sdk.IsNotServed(err): // the manifests may contain its CRD
			case apierrors.IsForbidden(err) && cfg.adapter == nil: // a user may be allowed to write but not to read
			case err != nil && cfg.adapter != nil: // The write must not skip the checks that protect data.
				p.blocked[i] = rejectedError{err}
			case err != nil:
				return err
			case existing.DeletionTimestamp != nil:
				p.blocked[i] = &terminatingError{existing.Finalizers}
			default:
				found[i] = existing
				p.first[i] = redeploy.Takeover(objects, existing, cfg.Manager)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil || cfg.adapter == nil {
		return err
	}
	for i, existing := range found {
		if existing != nil {
			p.blocked[i] = cfg.adapt(ctx, p, i, existing)
		}
	}
	return nil
}

// waitUntilUnblocked polls until none of a plan's objects has to wait for its predecessor. A dry run only reports what
// it would wait for.
func (cfg Config) waitUntilUnblocked(ctx context.Context, p *plan) error {
	r := &retryLoop{Config: cfg, reported: map[string]bool{}}
	backoff := wait.Backoff{Initial: minBackoff, Max: maxBackoff}
	for {
		if err := cfg.inspectExisting(ctx, p); err != nil {
			return fmt.Errorf("nothing was applied: %w", err)
		}
		var waiting []postponed
		for i, reason := range p.blocked {
			if reason != nil && !isTransient(reason) {
				return fmt.Errorf("%s (%s): %w%s", inNamespace(p.manifests[i]), p.manifests[i].From, reason, hint(reason))
			}
			if reason != nil {
				waiting = append(waiting, postponed{p.manifests[i], reason})
			}
		}
		if len(waiting) == 0 {
			return nil
		}
		r.reportWaiting(waiting)
		if cfg.DryRun {
			return nil
		}
		wait.Sleep(ctx, backoff.Next())
		if ctx.Err() != nil {
			return fmt.Errorf("nothing was applied: %s (%s): %w", inNamespace(waiting[0].Manifest), waiting[0].From, waiting[0].reason)
		}
	}
}
