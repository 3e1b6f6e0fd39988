// Package gateway is the Gateway API controller. It stores the shards that package translate produces, and
// writes the objects' status. It watches only the kinds whose CRDs are installed.
package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/boundary"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/gateway/translate"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/warnings"
)

const (
	name = "gateway"
	// className is the name of the GatewayClass that is created automatically.
	className = "muster"
	// writers is the number of concurrent status updates.
	writers = 32
	// resyncPeriod limits how long a translation is updated incrementally, because it remembers every lookup.
	resyncPeriod = time.Hour
	// warningDelay is how long a problem must persist, because objects that are applied together arrive in any order.
	warningDelay = 3 * time.Second
)

// all is the only key.
var all = controller.Request{Name: "all"}

// Config holds the dependencies of the controller.
type Config struct {
	Client     *sdk.Client
	Caches     *controller.Caches
	Reporter   *warnings.Reporter
	Secrets    *configstore.Secrets
	ConfigMaps *configstore.ConfigMaps
	Boundary   *boundary.Cluster
	// Listening, if set, is called in each reconcile with the served Gateways and ListenerSets, for their
	// certificates.
	Listening func([]*gatewayv1.Gateway, []*gatewayv1.ListenerSet)
	// Disabled makes the controller reject its GatewayClasses and create none.
	Disabled bool
	// Logger; nil discards.
	Logger *slog.Logger
}

// Controller serves the Gateways of the classes that name it.
type Controller struct {
	cfg        Config
	crdWatcher crdWatcher
	store      *configstore.Store
	frontends  *configstore.Frontends
	services   *informer.Informer[*corev1.Service]
	namespaces *informer.Informer[*corev1.Namespace]
	shardSet   *configstore.ShardSet
	changes    changes
	grants     *boundary.Tracker
	findings   *warnings.Source
	// snapshot is nil if the next reconcile must translate everything.
	snapshot *snapshot
	parsed   translate.Parsed
	// wake requests a reconcile. It is nil while the controller is not running.
	wake atomic.Pointer[func(controller.Request)]
}

// snapshot is the state that one reconcile passes to the next.
type snapshot struct {
	*translate.Translation
	of    *crdCaches
	since time.Time
	// oversized says, by frontend and host, why a shard is too large.
	oversized map[string]map[string]string
}

// New creates the controller. Call it before the caches run.
func New(cfg Config) *Controller {
	scheme := runtime.NewScheme()
	utilruntime.Must(gatewayv1.Install(scheme))
	sdk.RegisterTypes(scheme)
	c := &Controller{
		cfg: cfg, store: configstore.NewStore(cfg.Client, cfg.Caches, name), frontends: configstore.NewFrontends(cfg.Caches),
		services:   controller.Cache[*corev1.Service](cfg.Caches),
		namespaces: controller.Cache[*corev1.Namespace](cfg.Caches),
	}
	c.shardSet, c.findings = c.store.ShardSet(all), cfg.Reporter.Source(c.find)
	// A change of an unknown kind translates everything.
	c.grants = cfg.Boundary.Tracker(func() { c.changes.add(translate.Key{Kind: "Grant"}) })
	c.crdWatcher = crdWatcher{
		client: cfg.Client, log: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)).With("component", name), changed: c.changed,
		crds: controller.MetadataCache(cfg.Caches, sdk.TypeNameOf[*apiextensionsv1.CustomResourceDefinition]()),
	}
	return c
}

// Run watches the Gateway API objects until ctx ends. The controller acts only while Run is running.
func (c *Controller) Run(ctx context.Context) error {
	c.crdWatcher.run(ctx)
	return nil
}

func (c *Controller) changed(keys ...translate.Key) {
	c.changes.add(keys...)
	if wake := c.wake.Load(); wake != nil {
		(*wake)(all)
	}
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return name }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	own := []controller.Input{
		inputOf[*corev1.Service](&c.changes, "Service"), inputOf[*corev1.Namespace](&c.changes, "Namespace"),
		c.cfg.Secrets.Input(c.changes.affected("Secret")), c.cfg.ConfigMaps.Input(c.changes.affected("ConfigMap")), c.shardSet.Input(),
		controller.News(gatewayv1.GroupName, func(add func(controller.Request)) func() {
			c.snapshot = nil // No reconcile is running yet, and changes were missed.
			c.wake.Store(&add)
			add(all)
			return func() { c.wake.Store(nil) }
		}),
	}
	return slices.Concat(own, c.store.Inputs(), c.grants.Inputs(), c.frontends.Inputs(func(frontend string) []controller.Request {
		if frontend == ingressconfig.IngressFrontend {
			return nil
		}
		return []controller.Request{all}
	}))
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string {
	out := append(c.store.Outputs(), "gatewayclasses")
	for _, kind := range kinds {
		if kind.name != "ReferenceGrant" {
			out = append(out, controller.Shared(kind.resource+"/status"))
		}
	}
	return out
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	if req != all {
		return controller.Result{}, c.store.Set(ctx, req, nil)
	}
	d := c.crdWatcher.now.Load()
	if d == nil {
		return controller.Result{}, nil
	}
	// Reconciling without the class would remove its Gateways' addresses. Its arrival triggers a reconcile.
	coming, classErr := c.ensureClass(ctx, d)
	if coming {
		return controller.Result{}, nil
	}
	s, err := c.advance(ctx, d)
	if err != nil {
		return controller.Result{}, err
	}
	if c.cfg.Listening != nil {
		c.cfg.Listening(s.Listening())
	}
	frontends, err := c.serve(ctx, s)
	err = errors.Join(err, c.write(ctx, s.Updates(frontends, time.Now())), classErr)
	var findings []warnings.Finding
	for _, w := range s.Warnings() {
		findings = append(findings, warnings.Finding{Object: w.Object, Reason: w.Reason, Message: w.Message, Cause: w.Cause, Delay: warningDelay})
	}
	c.findings.Report(all, findings)
	return controller.Result{}, err
}

func (c *Controller) find(kind, namespace, name string) sdk.AnyObject {
	if d := c.crdWatcher.now.Load(); d != nil {
		return d.get(translate.Key{Kind: kind, Namespace: namespace, Name: name})
	}
	return nil
}

// advance updates the translation and the shard set. After an error, the next reconcile starts from scratch.
func (c *Controller) advance(ctx context.Context, d *crdCaches) (*snapshot, error) {
	s, changed := c.snapshot, map[translate.Key]translate.Object{}
	c.snapshot = nil
	for key := range c.changes.take() {
		changed[key] = d.get(key)
	}
	if s == nil || s.of != d || time.Since(s.since) > resyncPeriod || !s.ApplyChanges(changed) {
		t, err := c.translate(ctx, d)
		if err != nil {
			return nil, err
		}
		s = &snapshot{Translation: t, of: d, since: time.Now(), oversized: map[string]map[string]string{}}
		c.shardSet.Clear()
	}
	c.stageShards(s)
	c.snapshot = s
	return s, nil
}

func (c *Controller) translate(ctx context.Context, d *crdCaches) (*translate.Translation, error) {
	c.changes.forget()
	grants, err := c.grants.Rule(ctx, all)
	if err != nil {
		return nil, err
	}
	// An unreadable object must not be mistaken for a missing object: its virtual host has to stay unchanged.
	var failed error
	secret := func(namespace, name string) (*corev1.Secret, bool) {
		s, err := c.cfg.Secrets.Get(ctx, namespace, name)
		failed = cmp.Or(failed, err)
		return s, s != nil
	}
	configMap := func(namespace, name string) (*corev1.ConfigMap, bool) {
		m, err := c.cfg.ConfigMaps.Get(ctx, namespace, name)
		failed = cmp.Or(failed, err)
		return m, m != nil
	}
	t := translate.Translate(translate.Cluster{
		Objects: d.objects(), Releases: d.releases, Disabled: c.cfg.Disabled, Parsed: c.parsed, Grants: grants,
		Secret: tracking(&c.changes, "Secret", secret), Service: tracking(&c.changes, "Service", c.services.Get),
		ConfigMap: tracking(&c.changes, "ConfigMap", configMap), Namespace: tracking(&c.changes, "Namespace", c.namespaces.Get),
	})
	c.parsed = t.Parsed()
	return t, failed
}

// write updates each status separately, so that one rejected update does not block the others.
func (c *Controller) write(ctx context.Context, objects []translate.Object) error {
	var g errgroup.Group
	g.SetLimit(writers)
	for _, obj := range objects {
		g.Go(func() error {
			// Older CRDs lack some fields. An object that was changed or deleted triggers another reconcile.
			_, err := c.cfg.Client.Transact(ctx, sdk.UpdateStatusOp(obj, sdk.Lenient(nil)))
			if err != nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
				return fmt.Errorf("update status of %s/%s: %w", obj.GetNamespace(), obj.GetName(), err)
			}
			return nil
		})
	}
	return g.Wait()
}

// ensureClass creates the GatewayClass, and reports whether it exists but is not in the cache yet.
func (c *Controller) ensureClass(ctx context.Context, d *crdCaches) (bool, error) {
	if _, served := d.releases["GatewayClass"]; !served || c.cfg.Disabled || d.get(translate.Key{Kind: "GatewayClass", Name: className}) != nil {
		return false, nil
	}
	_, err := sdk.Create(ctx, c.cfg.Client, &gatewayv1.GatewayClass{
		Name: className,
		Spec: gatewayv1.GatewayClassSpec{ControllerName: translate.ControllerName, Description: new("Muster's built-in proxy")},
	})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return false, fmt.Errorf("create GatewayClass %s: %w", className, err)
	}
	return true, nil
}
