package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply/redeploy"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/application/readiness"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// hookRun is a hook to run in the cluster.
type hookRun struct {
	hook
	manifest.Manifest
	objects sdk.Metadata // client for the hook's kind
}

// hookRuns returns the hooks of a plan. CRDs never count, because deleting one would delete its objects.
func (cfg Config) hookRuns(p plan) []hookRun {
	var out []hookRun
	for i, m := range p.manifests {
		if h, ok := hookOf(m); ok && !isCRD(m) {
			out = append(out, hookRun{h, m, sdk.MetadataOf(cfg.Client, p.types[i])})
		}
	}
	return out
}

// deleteHooks deletes the hooks that have the given deletion policy.
func (cfg Config) deleteHooks(ctx context.Context, runs []hookRun, when string) error {
	for _, r := range runs {
		if !slices.Contains(r.deletions, when) {
			continue
		}
		deleted, err := cfg.deleteHook(ctx, r)
		switch {
		case apierrors.IsNotFound(err):
		case err != nil:
			return fmt.Errorf("delete hook %s: %w", inNamespace(r.Manifest), err)
		case deleted && when != deletionBefore: // otherwise it is re-created immediately
			_, _ = fmt.Fprintf(cfg.Out, "%s deleted\n", r.Manifest)
		}
	}
	return nil
}

// deleteHook keeps an existing object that has a hook's name but is not a hook. With an inventory, it also keeps data.
func (cfg Config) deleteHook(ctx context.Context, r hookRun) (deleted bool, err error) {
	existing, err := r.objects.Get(ctx, r.Namespace, r.Name)
	if err != nil || existing.Annotations[r.convention.hook] == "" {
		return false, err
	}
	if cfg.adapter != nil {
		risk, err := cfg.awaitHook(ctx, r)
		if err != nil {
			return false, err
		}
		if risk.Reason != "" && (r.Kind == "Job" || r.Kind == "Pod") { // An update would not run it again.
			return false, fmt.Errorf("%s: delete the hook yourself", risk.Detail)
		}
		if risk.Reason != "" {
			cfg.warn([]string{fmt.Sprintf("the hook %s is not deleted, because %s", inNamespace(r.Manifest), risk.Detail)})
			return false, nil
		}
	}
	return true, r.objects.Delete(ctx, r.Namespace, r.Name, sdk.DeleteOptions{UID: existing.UID, Propagation: metav1.DeletePropagationBackground})
}

// awaitHook lets a hook's earlier run finish or fail, and returns the risk of its deletion.
func (cfg Config) awaitHook(ctx context.Context, r hookRun) (prune.Verdict, error) {
	progress := &retryLoop{Config: cfg, reported: map[string]bool{}}
	for {
		risk, err := cfg.adapter.Risk(ctx, r.Manifest)
		if !errors.Is(err, redeploy.ErrJobRunning) {
			return risk, err
		}
		progress.reportWaiting([]postponed{{r.Manifest, err}})
		wait.Sleep(ctx, maxBackoff)
		if ctx.Err() != nil {
			return risk, err
		}
	}
}

// afterFailure applies the deletion policies of a failed phase to its failed and its successful hooks.
func (cfg Config) afterFailure(ctx context.Context, runs []hookRun, err error) error {
	var unready *readiness.UnreadyError
	if ctx.Err() != nil || !errors.As(err, &unready) {
		return err
	}
	var failed, succeeded []hookRun
	for _, r := range runs {
		if slices.ContainsFunc(unready.Objects, func(o readiness.Object) bool {
			return o.GroupVersionKind == r.GroupVersionKind && o.Namespace == r.Namespace && o.Name == r.Name
		}) {
			failed = append(failed, r)
		} else {
			succeeded = append(succeeded, r)
		}
	}
	return errors.Join(err, cfg.deleteHooks(ctx, failed, deletionFailed), cfg.deleteHooks(ctx, succeeded, deletionSucceeded))
}
