package revision

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/sdk"
)

// concurrentReads limits the requests of one check for drift.
const concurrentReads = 8

// State is an application as the cluster has it.
type State struct {
	// Record has no revisions if the application has no record.
	Record application.Record
	// IsCurrent is false if a client that keeps no record has deployed after the newest revision.
	IsCurrent bool
	// Drift has the objects that are missing or were changed.
	Drift []application.Difference
}

// Observe compares an application's record with the cluster. It skips what the user may not read.
func Observe(ctx context.Context, api *sdk.Client, id application.ID) (state State, err error) {
	stored, err := optional[*corev1.ConfigMap](ctx, api, id.Namespace, id.RecordName())
	if err != nil || stored == nil {
		return state, err
	}
	state.Record, err = application.Of(stored)
	if err != nil {
		return state, err
	}
	index, err := optional[*corev1.ConfigMap](ctx, api, id.Namespace, id.IndexName())
	state.IsCurrent = application.IsCurrent(index)
	if err != nil || !state.IsCurrent {
		return state, err
	}
	observed, err := observeAll(ctx, api, state.Record.Objects)
	state.Drift = state.Record.Drift(id.Kind, index, func(o application.Object) application.Observed { return observed[o] })
	return state, err
}

// Drift returns the drift that Observe finds.
func Drift(ctx context.Context, api *sdk.Client, id application.ID) ([]application.Difference, error) {
	state, err := Observe(ctx, api, id)
	return state.Drift, err
}

func observeAll(ctx context.Context, api *sdk.Client, objects []application.Object) (map[application.Object]application.Observed, error) {
	served, err := api.Kinds(ctx)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	observed := map[application.Object]application.Observed{}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentReads)
	for _, o := range objects {
		group.Go(func() error {
			now, err := observe(ctx, api, served, o)
			mu.Lock()
			defer mu.Unlock()
			observed[o] = now
			return err
		})
	}
	return observed, group.Wait()
}

func observe(ctx context.Context, api *sdk.Client, served []sdk.Kind, o application.Object) (application.Observed, error) {
	i := slices.IndexFunc(served, func(k sdk.Kind) bool { return k.Group == o.Group && k.Kind == o.Kind })
	if i < 0 { // An aggregated API may serve the kind.
		return application.Observed{}, nil
	}
	var live prune.Object
	var err error
	if o.Fingerprint == "" {
		_, err = sdk.MetadataOf(api, served[i].Type).Get(ctx, o.Namespace, o.Name)
	} else {
		live, err = prune.Get(ctx, api, served[i].GroupVersionKind, o.Namespace, o.Name)
	}
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return application.Observed{Missing: apierrors.IsNotFound(err)}, nil
	}
	if err != nil || o.Fingerprint == "" {
		return application.Observed{}, err
	}
	return application.Observed{Fingerprint: ObjectOf(live).Fingerprint}, nil
}
