package ingress

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/internal/model/backendgrant"
	"github.com/musterhq/muster/internal/model/ingressclass"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/boundary"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/translate"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/warnings"
)

// The indexes of Ingresses: by host, by wildcards that cover a host, by unguarded host, and by referenced object.
const (
	byHost      = "host"
	byWider     = "wider host"
	byUnguarded = "unguarded host"
	byUse       = "use"
)

// shardName is the name of the only shard of each key.
const shardName = "host"

// Routes stores the shard of each hostname. The hostname is the Name of the reconcile key.
type Routes struct {
	ingressCache
	store    *configstore.Store
	services *informer.Informer[*corev1.Service]
	findings *warnings.Source
	grants   *boundary.Tracker
}

// newRoutes must be called before the caches run.
func newRoutes(cfg shared) *Routes {
	c := &Routes{
		ingressCache: newIngressCache(cfg),
		services:     controller.Cache[*corev1.Service](cfg.Caches),
		grants:       cfg.Boundary.Tracker(nil),
	}
	c.findings = cfg.Reporter.Source(warnings.In(c.ingresses))
	c.store = configstore.NewStore(cfg.Client, cfg.Caches, c.Name())
	c.ingresses.AddIndex(byHost, translate.Hosts)
	c.ingresses.AddIndex(byUnguarded, translate.Unguarded)
	c.ingresses.AddIndex(byWider, func(ing *networkingv1.Ingress) (wider []string) {
		for _, host := range translate.Hosts(ing) {
			wider = append(wider, translate.Wider(host)...)
		}
		return wider
	})
	c.ingresses.AddIndex(byUse, func(ing *networkingv1.Ingress) (used []string) {
		u := translate.UsesOf(ing)
		for kind, names := range map[string][]string{"Service": u.Services, "Secret": u.Secrets, "ConfigMap": u.ConfigMaps} {
			for _, name := range names {
				used = append(used, use(kind, ing.Namespace, name))
			}
		}
		return used
	})
	return c
}

func use(kind, namespace, name string) string { return kind + "/" + namespace + "/" + name }

// Name implements controller.Controller.
func (c *Routes) Name() string { return "ingress" }

// Inputs implements controller.Controller.
func (c *Routes) Inputs() []controller.Input {
	users := func(kind, namespace, name string) []controller.Request {
		return c.affected(c.ingresses.ByIndex(byUse, use(kind, namespace, name))...)
	}
	return append(slices.Concat(c.store.Inputs(), c.grants.Inputs()),
		controller.Reads[*networkingv1.Ingress](),
		controller.News("ingresses", c.watch),
		controller.For(func(class *networkingv1.IngressClass) []controller.Request {
			return c.affected(c.affectedByClass(class)...)
		}),
		controller.For(func(s *corev1.Service) []controller.Request { return users("Service", s.Namespace, s.Name) }),
		c.ConfigMaps.Input(func(namespace, name string) []controller.Request { return users("ConfigMap", namespace, name) }),
		c.Secrets.Input(func(namespace, name string) []controller.Request {
			if namespace == ingressconfig.Namespace && name == ingressconfig.DefaultCertificate {
				return c.affected(c.ingresses.List()...)
			}
			return users("Secret", namespace, name)
		}),
	)
}

// watch ignores changes to Muster's own addresses, which affect all Ingresses at the same time.
func (c *Routes) watch(add func(controller.Request)) (remove func()) {
	return c.ingresses.OnChange(func(old, now *networkingv1.Ingress) {
		if old != nil && now != nil && maps.Equal(old.Annotations, now.Annotations) && equality.Semantic.DeepEqual(old.Spec, now.Spec) &&
			ingressclass.AddressedByAnother(old) == ingressclass.AddressedByAnother(now) {
			return
		}
		for _, key := range c.affected(slices.DeleteFunc([]*networkingv1.Ingress{old, now}, func(ing *networkingv1.Ingress) bool { return ing == nil })...) {
			add(key)
		}
	})
}

// affected returns the hosts whose shards depend on the Ingresses: their own hosts, the aliases of those,
// their unguarded hosts, and the hosts under their wildcards. The default host covers all hosts, but affects
// them only through its TLS.
func (c *Routes) affected(ingresses ...*networkingv1.Ingress) []controller.Request {
	hosts, wide := map[string]bool{}, map[string]bool{}
	for _, ing := range ingresses {
		for _, host := range translate.Hosts(ing) {
			hosts[host] = true
			if strings.HasPrefix(host, "*.") || (host == "" && translate.Secures(ing)) {
				wide[host] = true
			}
		}
		for _, host := range translate.Unguarded(ing) {
			if len(c.ingresses.ByIndex(byHost, host)) > 0 {
				hosts[host] = true
			}
		}
	}
	aliasing := slices.DeleteFunc(c.ingresses.ByIndexAny(byHost, slices.Collect(maps.Keys(hosts))...), func(ing *networkingv1.Ingress) bool { return !translate.HasAliases(ing) })
	for _, ing := range append(aliasing, c.ingresses.ByIndexAny(byWider, slices.Collect(maps.Keys(wide))...)...) {
		for _, host := range translate.Hosts(ing) {
			hosts[host] = true
		}
	}
	var keys []controller.Request
	for host := range hosts {
		keys = append(keys, controller.Request{Name: host})
	}
	return keys
}

// Outputs implements controller.Controller.
func (c *Routes) Outputs() []string { return c.store.Outputs() }

// Reconcile implements controller.Controller.
func (c *Routes) Reconcile(ctx context.Context, key controller.Request) (controller.Result, error) {
	grants, err := c.grants.Rule(ctx, key)
	if err != nil {
		return controller.Result{}, err
	}
	seen := c.newView(ctx, grants)
	shard, findings := translate.Host(key.Name, c.Owner(key.Name), seen)
	if seen.err != nil {
		return controller.Result{}, seen.err
	}
	want := map[string]*ingressconfig.Shard{}
	if shard != nil {
		want[shardName] = shard
	} else {
		c.grants.Forget(key)
	}
	err = c.store.Set(ctx, key, want)
	if configstore.IsRejection(err) {
		refusal := annotations.Finding{
			Reason:  configstore.ReasonRefused,
			Message: "the proxies cannot be updated: " + err.Error(),
			Cause:   warning.RouteRejected(""),
		}
		for _, ing := range seen.Ingresses(key.Name) {
			findings = append(findings, translate.Finding{Ingress: ing, Finding: refusal})
		}
	}
	c.findings.Report(key, toWarnings(findings))
	return controller.Result{}, err
}

// Owner returns the namespace that owns a host, or "" if no Ingress is served for the host.
func (c *Routes) Owner(host string) string {
	if stored := c.store.Get(controller.Request{Name: host}, shardName); stored != nil {
		return stored.Owner
	}
	return ""
}

// view is the cluster state for one translation. It records read errors, so that an unreadable object is not
// mistaken for a missing object.
type view struct {
	*Routes
	secret    func(namespace, name string) (*corev1.Secret, error)
	configMap func(namespace, name string) (*corev1.ConfigMap, error)
	rule      *backendgrant.Rule
	err       error
}

func (c *Routes) newView(ctx context.Context, rule *backendgrant.Rule) *view {
	return &view{
		Routes:    c,
		rule:      rule,
		secret:    func(namespace, name string) (*corev1.Secret, error) { return c.Secrets.Get(ctx, namespace, name) },
		configMap: func(namespace, name string) (*corev1.ConfigMap, error) { return c.ConfigMaps.Get(ctx, namespace, name) },
	}
}

func (v *view) Ingresses(host string) []*networkingv1.Ingress {
	return v.ours(v.ingresses.ByIndex(byHost, host)...)
}

func (v *view) Overflowing(host string) []*networkingv1.Ingress {
	return v.ours(v.ingresses.ByIndex(byUnguarded, host)...)
}

func (v *view) Grants() *backendgrant.Rule { return v.rule }

func (v *view) Service(namespace, name string) *corev1.Service {
	s, _ := v.services.Get(namespace, name)
	return s
}

func (v *view) ConfigMap(namespace, name string) *corev1.ConfigMap {
	m, err := v.configMap(namespace, name)
	v.err = cmp.Or(v.err, err)
	return m
}

func (v *view) Secret(namespace, name string) *corev1.Secret {
	s, err := v.secret(namespace, name)
	v.err = cmp.Or(v.err, err)
	return s
}
