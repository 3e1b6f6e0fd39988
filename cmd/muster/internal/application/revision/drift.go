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

// Drift returns the objects of an application that are missing or were changed. It skips what the user may not read.
func Drift(ctx context.Context, api *sdk.Client, id application.ID) ([]application.Difference, error) {
	stored, err := optional[*corev1.ConfigMap](ctx, api, id.Namespace, id.RecordName())
	if err != nil || stored == nil {
		return nil, err
	}
	record, err := application.Of(stored)
	if err != nil {
		return nil, err
	}
	index, err := optional[*corev1.ConfigMap](ctx, api, id.Namespace, id.IndexName())
	if err != nil || !application.IsCurrent(index) {
		return nil, err
	}
	observed, err := observeAll(ctx, api, record.Objects)
	return record.Drift(index, func(o application.Object) application.Observed { return observed[o] }), err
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
