package runner

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/plan"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

const (
	standbyInterval = 5 * time.Second
	// minPodAge limits replacements, because the new pod's node may not be upgraded yet.
	minPodAge = 10 * time.Minute
)

// awaitTurn returns the status when no other runner is active. It first corrects the status with what this runner
// knew in its last session, also for the benefit of a successor.
func (r *runner) awaitTurn(ctx context.Context, known gitstatus.Status) (gitstatus.Status, error) {
	for logged := false; ; logged = true {
		var status gitstatus.Status
		var taken bool
		err := r.persist(ctx, func(ctx context.Context) error {
			err := r.correct(ctx, known)
			if err != nil {
				return err
			}
			known = gitstatus.Status{}
			status = gitstatus.Of(r.stored)
			taken, err = r.hasOtherRunner(ctx, status)
			return err
		})
		if errors.Is(err, errOverwritten) {
			continue
		}
		if err != nil || !taken {
			return status, err
		}
		if !logged {
			r.Logger.Info("waiting for another runner to stop", "pod", status.Runner)
		}
		if !wait.Sleep(ctx, standbyInterval) {
			return status, ctx.Err()
		}
	}
}

func (r *runner) correct(ctx context.Context, known gitstatus.Status) error {
	if err := r.load(ctx); err != nil {
		return err
	}
	status, changed := plan.Distrust(gitstatus.Of(r.stored), known)
	if !changed {
		return nil
	}
	return r.store(ctx, status)
}

func (r *runner) hasOtherRunner(ctx context.Context, status gitstatus.Status) (bool, error) {
	if status.Runner == "" || status.Runner == r.Pod || time.Since(status.Heartbeat) > gitstatus.StaleAfter {
		return false, nil
	}
	pod, err := sdk.Get[*corev1.Pod](ctx, r.Client, r.Namespace, status.Runner)
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read the previous runner's pod: %w", err)
	}
	return pod.DeletionTimestamp == nil && pod.Status.Phase != corev1.PodFailed && pod.Status.Phase != corev1.PodSucceeded, nil
}

// replaceIfOutdated deletes the runner's pod after an upgrade. The next pod runs its node's current binary.
func (r *runner) replaceIfOutdated(ctx context.Context) error {
	if r.ServerVersion == nil || time.Since(r.started) < minPodAge {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	version, err := r.ServerVersion(ctx)
	if err != nil || version == r.Version {
		return err
	}
	r.Logger.Info("replacing this pod, because the servers run another version", "runner", r.Version, "server", version)
	return sdk.Delete[*corev1.Pod](ctx, r.Client, r.Namespace, r.Pod, sdk.DeleteOptions{})
}
