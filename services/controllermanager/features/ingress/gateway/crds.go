package gateway

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apiextensions-apiserver/pkg/apihelpers"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/gateway-api/pkg/consts"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/gateway/translate"
)

// kinds are the kinds of Gateway API's standard channel.
var kinds = []struct {
	name, resource string
	cache          func(client *sdk.Client, log *slog.Logger, changed func(namespace, name string)) cache
}{
	{"GatewayClass", "gatewayclasses", newCache[*gatewayv1.GatewayClass]},
	{"Gateway", "gateways", newCache[*gatewayv1.Gateway]},
	{"ListenerSet", "listenersets", newCache[*gatewayv1.ListenerSet]},
	{"HTTPRoute", "httproutes", newCache[*gatewayv1.HTTPRoute]},
	{"GRPCRoute", "grpcroutes", newCache[*gatewayv1.GRPCRoute]},
	{"TLSRoute", "tlsroutes", newCache[*gatewayv1.TLSRoute]},
	{"TCPRoute", "tcproutes", newCache[*gatewayv1.TCPRoute]},
	{"UDPRoute", "udproutes", newCache[*gatewayv1.UDPRoute]},
	{"BackendTLSPolicy", "backendtlspolicies", newCache[*gatewayv1.BackendTLSPolicy]},
	{"ReferenceGrant", "referencegrants", newCache[*gatewayv1.ReferenceGrant]},
}

// cache is an informer of any of the kinds.
type cache struct {
	run, synced func(context.Context) error
	appendTo    func([]translate.Object) []translate.Object
	// get returns nil for a missing object.
	get func(namespace, name string) translate.Object
}

func newCache[T sdk.AnyObject](client *sdk.Client, log *slog.Logger, changed func(namespace, name string)) cache {
	in := informer.New[T](client, informer.Options{Logger: log})
	in.Trim(func(obj T) { obj.SetManagedFields(nil) })
	in.OnChange(func(old, now T) {
		var none T
		if any(now) == any(none) {
			now = old
		}
		changed(now.GetNamespace(), now.GetName())
	})
	appendTo := func(out []translate.Object) []translate.Object {
		for _, obj := range in.List() {
			out = append(out, obj)
		}
		return out
	}
	return cache{in.Run, in.WaitSynced, appendTo, func(namespace, name string) translate.Object {
		if obj, ok := in.Get(namespace, name); ok {
			return obj
		}
		return nil
	}}
}

// crdCaches holds a cache for each kind whose CRD is installed.
type crdCaches struct {
	releases map[string]string
	caches   map[string]cache
}

func (d *crdCaches) objects() (out []translate.Object) {
	for _, c := range d.caches {
		out = c.appendTo(out)
	}
	return out
}

// get returns nil for a missing object or an unknown kind.
func (d *crdCaches) get(key translate.Key) translate.Object {
	if c, ok := d.caches[key.Kind]; ok {
		return c.get(key.Namespace, key.Name)
	}
	return nil
}

// crdWatcher runs a cache for each kind while its CRD is installed.
type crdWatcher struct {
	client *sdk.Client
	log    *slog.Logger
	crds   *informer.Informer[*metav1.PartialObjectMetadata]
	// changed is called with each changed object, and without arguments when the set of kinds changes.
	changed func(...translate.Key)
	// now is nil until all caches have synced, so that an unseen policy or route is not taken for deleted.
	now atomic.Pointer[crdCaches]
}

// retryInterval is the delay after an error.
const retryInterval = time.Second

func (f *crdWatcher) run(ctx context.Context) {
	if f.crds.WaitSynced(ctx) != nil {
		return
	}
	redefined := make(chan struct{}, 1)
	defer f.crds.OnChange(func(old, now *metav1.PartialObjectMetadata) {
		now = cmp.Or(now, old)
		if strings.HasSuffix(now.Name, "."+gatewayv1.GroupName) {
			wait.Notify(redefined)
		}
	})()
	for ctx.Err() == nil {
		if err := f.follow(ctx, redefined); err != nil && ctx.Err() == nil {
			f.log.Warn("Gateway API CRD watch failed, retrying", "error", err)
			wait.Sleep(ctx, retryInterval)
		}
	}
}

// follow runs the caches of the installed kinds until the CRDs change.
func (f *crdWatcher) follow(ctx context.Context, redefined <-chan struct{}) error {
	releases, err := f.releases(ctx)
	if err != nil {
		return err
	}
	defer f.now.Store(nil)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	d := &crdCaches{releases: releases, caches: map[string]cache{}}
	for _, kind := range kinds {
		if _, served := releases[kind.name]; served {
			c := kind.cache(f.client, f.log, func(namespace, name string) {
				f.changed(translate.Key{Kind: kind.name, Namespace: namespace, Name: name})
			})
			d.caches[kind.name] = c
			g.Go(func() error { return c.run(ctx) })
		}
	}
	g.Go(func() error {
		defer cancel()
		return f.waitForCRDChange(ctx, releases, redefined)
	})
	if !slices.ContainsFunc(slices.Collect(maps.Values(d.caches)), func(c cache) bool { return c.synced(ctx) != nil }) {
		f.now.Store(d)
		f.changed()
	}
	return g.Wait()
}

func (f *crdWatcher) waitForCRDChange(ctx context.Context, releases map[string]string, redefined <-chan struct{}) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-redefined:
		}
		if now, err := f.releases(ctx); err != nil || !maps.Equal(now, releases) {
			return err
		}
	}
}

// releases returns the kinds that are served in v1, each with the Gateway API release of its CRD.
func (f *crdWatcher) releases(ctx context.Context) (map[string]string, error) {
	out := map[string]string{}
	for _, kind := range kinds {
		name := kind.resource + "." + gatewayv1.GroupName
		if known, ok := f.crds.Get("", name); !ok || known.DeletionTimestamp != nil {
			continue
		}
		d, err := sdk.Get[*apiextensionsv1.CustomResourceDefinition](ctx, f.client, "", name)
		if apierrors.IsNotFound(err) {
			continue
		} else if err != nil {
			return nil, fmt.Errorf("read CRD %s: %w", name, err)
		}
		if d.Spec.Names.Kind == kind.name && apihelpers.HasServedCRDVersion(d, gatewayv1.GroupVersion.Version) && apihelpers.IsCRDConditionTrue(d, apiextensionsv1.Established) {
			out[kind.name] = d.Annotations[consts.BundleVersionAnnotation]
		}
	}
	return out, nil
}
