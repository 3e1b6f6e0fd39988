package provisioner

import (
	"context"
	"errors"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/warnings"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
)

// all is the controller's only key, because all frontends share the proxies and their ports.
var all = []controller.Request{{Name: "all"}}

// No other controller reads bindings, so only the proxies' are cached.
var (
	inNamespace = controller.Selection{Namespace: ingressconfig.Namespace}
	byName      = controller.Selection{FieldSelector: "metadata.name=" + ingressconfig.EndpointsRole}
)

// Controller executes the plans that Decide returns.
type Controller struct {
	client          *sdk.Client
	cfg             Config
	findings        *warnings.Source
	shards          *informer.Informer[*corev1.Secret]
	namespaces      *informer.Informer[*corev1.Namespace]
	nodes           *informer.Informer[*corev1.Node]
	maps            *informer.Informer[*corev1.ConfigMap]
	accounts        *informer.Informer[*corev1.ServiceAccount]
	bindings        *informer.Informer[*rbacv1.RoleBinding]
	clusterBindings *informer.Informer[*rbacv1.ClusterRoleBinding]
	sets            *informer.Informer[*appsv1.DaemonSet]
	services        lookup.ByNamespace[*corev1.Service]
	pods            lookup.ByNamespace[*corev1.Pod]

	// There is only one key, so reconciles never overlap and these fields need no lock.
	demandSet *demandSet
	idleSince time.Time
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, reporter *warnings.Reporter, cfg Config) *Controller {
	nodes := controller.Cache[*corev1.Node](caches)
	return &Controller{
		client: client, cfg: cfg, findings: reporter.Source(warnings.In(nodes)), shards: controller.SelectedCache[*corev1.Secret](caches, configstore.Stored()),
		namespaces: controller.Cache[*corev1.Namespace](caches), nodes: nodes,
		maps: controller.SelectedCache[*corev1.ConfigMap](caches, configstore.OwnNamespace()), accounts: controller.Cache[*corev1.ServiceAccount](caches),
		bindings:        controller.SelectedCache[*rbacv1.RoleBinding](caches, inNamespace),
		clusterBindings: controller.SelectedCache[*rbacv1.ClusterRoleBinding](caches, byName),
		sets:            controller.Cache[*appsv1.DaemonSet](caches),
		services:        lookup.Namespaces[*corev1.Service](caches), pods: lookup.Namespaces[*corev1.Pod](caches),
	}
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "front" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{
		controller.ForSelected(configstore.Stored(), func(*corev1.Secret) []controller.Request { return nil }),
		controller.News("demands", c.watch),
		controller.ForSelected(inNamespace, inside[*rbacv1.RoleBinding]),
		controller.ForSelected(byName, func(*rbacv1.ClusterRoleBinding) []controller.Request { return all }),
		controller.For(inside[*corev1.Service]), controller.For(inside[*corev1.ServiceAccount]),
		controller.ForSelected(configstore.OwnNamespace(), inside[*corev1.ConfigMap]),
		controller.For(inside[*appsv1.DaemonSet]), controller.For(inside[*corev1.Pod]),
		controller.For(func(ns *corev1.Namespace) []controller.Request { return when(ns.Name == ingressconfig.Namespace) }),
		controller.For(func(*corev1.Node) []controller.Request { return when(c.shards.Len() > 0) }),
	}
}

// watch counts the existing shards before the first reconcile, and then tracks their changes.
func (c *Controller) watch(add func(controller.Request)) (remove func()) {
	c.demandSet = newDemandSet()
	return c.shards.OnChange(func(old, now *corev1.Secret) {
		if c.demandSet.change(old, now) {
			add(all[0])
		}
	})
}

func inside[T sdk.Object](obj T) []controller.Request {
	return when(obj.GetNamespace() == ingressconfig.Namespace)
}

func when(affected bool) []controller.Request {
	if !affected {
		return nil
	}
	return all
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string {
	var shared []string
	for _, output := range []string{"services", "daemonsets", "configmaps", "serviceaccounts", "rolebindings", "clusterrolebindings", "namespaces"} {
		shared = append(shared, controller.Shared(output))
	}
	return shared
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, _ controller.Request) (controller.Result, error) {
	configMap, _ := c.maps.Get(ingressconfig.Namespace, configstore.FrontendsConfigMap)
	observed := c.observe(configMap, time.Now())
	var err error
	if observed.Kept, err = keptIn(configMap); err != nil {
		return controller.Result{}, err
	}
	plan := Decide(observed)
	var findings []warnings.Finding
	if plan.Proxies != nil {
		findings = mislabelled(observed.Nodes)
	}
	c.findings.Report(all[0], findings)
	configMap, isStored, err := c.keep(ctx, plan.Kept, configMap)
	if !isStored {
		return controller.Result{}, err
	}
	err = c.remove(ctx, &plan)
	// Without frontends, the port map only needs its last entry removed.
	if plan.Proxies != nil || (configMap != nil && plan.PortMap.Ports != nil && !plan.Clear) {
		err = errors.Join(err, c.provision(ctx, &plan, configMap))
	}
	return controller.Result{RequeueAfter: plan.RequeueAfter}, err
}

func (c *Controller) observe(configMap *corev1.ConfigMap, now time.Time) Observed {
	o := Observed{Config: c.cfg, Demands: c.demandSet.demands(), Nodes: c.nodes.List(), PortMap: portMapIn(configMap)}
	o.Namespace, _ = c.namespaces.Get("", ingressconfig.Namespace)
	o.Proxies, _ = c.sets.Get(ingressconfig.Namespace, proxyName)
	o.Services = slices.DeleteFunc(c.services.In(ingressconfig.Namespace), func(s *corev1.Service) bool { return s.Labels[ingressconfig.FrontendLabel] != s.Name })
	for _, pod := range c.pods.In(ingressconfig.Namespace) {
		if pod.Spec.ServiceAccountName == proxyName {
			o.Pods++
			o.Outdated = o.Outdated || pod.Annotations[ingressconfig.VersionsAnnotation] != version.Kubernetes(version.Version)
		}
	}
	busy := o.Namespace == nil || o.Namespace.DeletionTimestamp != nil ||
		slices.ContainsFunc(o.Demands, func(d *Demand) bool { return len(d.Ports) > 0 || d.Unreadable })
	switch {
	case busy:
		c.idleSince = time.Time{}
	case c.idleSince.IsZero():
		c.idleSince = now
	default:
		o.Idle = now.Sub(c.idleSince)
	}
	return o
}

// remove deletes what the plan lists. A shard that is stored just before the namespace is deleted is lost,
// which triggers its controller to store it again.
func (c *Controller) remove(ctx context.Context, plan *Plan) (err error) {
	for _, s := range plan.Close {
		err = errors.Join(err, deleteManaged(ctx, c.client, c.services.Informer, s.Namespace, s.Name))
	}
	if plan.Stop {
		err = errors.Join(err, deleteManaged(ctx, c.client, c.sets, ingressconfig.Namespace, proxyName))
	}
	if plan.Revoke {
		err = errors.Join(err, deleteManaged(ctx, c.client, c.clusterBindings, "", ingressconfig.EndpointsRole),
			deleteManaged(ctx, c.client, c.bindings, ingressconfig.Namespace, ingressconfig.ShardsRole), deleteManaged(ctx, c.client, c.accounts, ingressconfig.Namespace, proxyName))
	}
	if plan.Clear {
		err = errors.Join(err, c.clear(ctx))
	}
	return err
}

// clear deletes the namespace, unless it has an administrator's NetworkPolicy or default certificate.
func (c *Controller) clear(ctx context.Context) error {
	policies, err := sdk.List[*networkingv1.NetworkPolicy](ctx, c.client, sdk.ListOptions{Namespace: ingressconfig.Namespace})
	if err != nil || len(policies.Items) > 0 {
		return err
	}
	_, err = sdk.Get[*corev1.Secret](ctx, c.client, ingressconfig.Namespace, ingressconfig.DefaultCertificate)
	if !apierrors.IsNotFound(err) {
		return err
	}
	return deleteManaged(ctx, c.client, c.namespaces, "", ingressconfig.Namespace)
}
