package namespace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/kinds"
	"github.com/musterhq/muster/services/controllermanager/internal/rootca"
)

const (
	// recheck is the polling interval while contents terminate.
	recheck = 500 * time.Millisecond

	podType = "k8s.io.api.core.v1.Pod"

	defaultAccount = "default"
	rootCAMap      = "kube-root-ca.crt"
	rootCAKey      = "ca.crt"
)

// Controller populates new namespaces and finalizes deleted ones.
type Controller struct {
	client     *sdk.Client
	rootCA     rootca.Source
	namespaces *informer.Informer[*corev1.Namespace]
	accounts   *informer.Informer[*corev1.ServiceAccount]
	maps       *informer.Informer[*corev1.ConfigMap]
}

// New creates the controller. Call it before the caches run. rootCA is published in every namespace.
func New(client *sdk.Client, caches *controller.Caches, rootCA rootca.Source) *Controller {
	return &Controller{
		client: client.AsController("namespace-controller"), rootCA: rootCA,
		namespaces: controller.Cache[*corev1.Namespace](caches),
		accounts:   controller.Cache[*corev1.ServiceAccount](caches),
		maps:       controller.SelectedCache[*corev1.ConfigMap](caches, rootCAMaps()),
	}
}

// rootCAMaps keeps users' ConfigMaps, which can be large, out of the cache.
func rootCAMaps() controller.Selection {
	return controller.Selection{FieldSelector: "metadata.name=" + rootCAMap}
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "namespace" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(controller.Self[*corev1.Namespace]),
		controller.For(func(sa *corev1.ServiceAccount) []controller.Request { return ofNamed(sa, defaultAccount) }),
		controller.ForSelected(rootCAMaps(), func(m *corev1.ConfigMap) []controller.Request { return ofNamed(m, rootCAMap) }),
		c.rootCA.Input(func() (all []controller.Request) {
			for _, ns := range c.namespaces.List() {
				all = append(all, defaultsOf(ns.Name))
			}
			return all
		}),
	}
}

func ofNamed(obj metav1.Object, name string) []controller.Request {
	if obj.GetName() != name {
		return nil
	}
	return []controller.Request{defaultsOf(obj.GetNamespace())}
}

// defaultsOf returns the request that only restores a namespace's default objects. Requests take turns by their namespace,
// so this one does not wait behind the deletions of other namespaces, which list every kind.
func defaultsOf(namespace string) controller.Request {
	return controller.Request{Namespace: namespace, Name: namespace}
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string {
	return []string{"namespaces/finalize", "namespaces/status", controller.Shared("serviceaccounts"), controller.Shared("configmaps")}
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	ns, ok := c.namespaces.Get("", req.Name)
	switch {
	case !ok, ns.DeletionTimestamp != nil && req == defaultsOf(ns.Name):
		return controller.Result{}, nil
	case ns.DeletionTimestamp != nil:
		return c.empty(ctx, ns)
	}
	// Admission may deny one of the two objects, which must not hold up the other.
	errs := []error{c.ensureAccount(ctx, ns.Name), c.ensureRootCA(ctx, ns.Name)}
	return controller.Result{}, errors.Join(slices.DeleteFunc(errs, namespaceGone)...)
}

// namespaceGone reports whether a write failed because the namespace was deleted meanwhile.
func namespaceGone(err error) bool {
	return apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) || apierrors.IsNotFound(err)
}

// ensureAccount creates the default ServiceAccount if it is missing.
func (c *Controller) ensureAccount(ctx context.Context, namespace string) error {
	if _, ok := c.accounts.Get(namespace, defaultAccount); !ok {
		_, err := sdk.Create(ctx, c.client.AsController("service-account-controller"), &corev1.ServiceAccount{Namespace: namespace, Name: defaultAccount})
		if err != nil && !apierrors.IsAlreadyExists(err) {
			return err
		}
	}
	return nil
}

// ensureRootCA creates or corrects the ConfigMap kube-root-ca.crt.
func (c *Controller) ensureRootCA(ctx context.Context, namespace string) error {
	rootCA := c.rootCA.PEM()
	if rootCA == "" {
		return nil
	}
	publisher := c.client.AsController("root-ca-cert-publisher")
	m, ok := c.maps.Get(namespace, rootCAMap)
	if !ok {
		_, err := sdk.Create(ctx, publisher, &corev1.ConfigMap{
			Namespace: namespace, Name: rootCAMap, Annotations: map[string]string{
				"kubernetes.io/description": "Contains a CA bundle that can be used to verify the kube-apiserver when using internal endpoints such as the internal service IP or kubernetes.default.svc. No other usage is guaranteed across distributions of Kubernetes clusters.",
			},
			Data: map[string]string{rootCAKey: rootCA},
		})
		if apierrors.IsAlreadyExists(err) {
			return nil
		}
		return err
	}
	if m.Data[rootCAKey] == rootCA && len(m.Data) == 1 {
		return nil
	}
	m = m.DeepCopy()
	m.Data = map[string]string{rootCAKey: rootCA}
	_, err := sdk.Update(ctx, publisher, m)
	return err
}

// empty deletes the namespace's contents and, when nothing is left, removes its finalizer.
func (c *Controller) empty(ctx context.Context, ns *corev1.Namespace) (controller.Result, error) {
	if !slices.Contains(ns.Spec.Finalizers, corev1.FinalizerKubernetes) {
		return controller.Result{}, nil
	}
	all, err := kinds.All(ctx, c.client)
	if err != nil {
		return controller.Result{}, err
	}
	all = slices.DeleteFunc(all, func(k sdk.Kind) bool { return !k.Namespaced })
	// Delete pods first, while their configuration and network policies still exist.
	slices.SortStableFunc(all, func(a, b sdk.Kind) int { return rank(a) - rank(b) })
	var left []Remaining
	var failures []error
	for _, k := range all {
		there, err := kinds.Clear(ctx, c.client, k.Type, ns.Name)
		r := Remaining{Resource: k.Resource + "." + k.Group, Count: there.Count, Finalizers: there.Finalizers}
		if err != nil {
			failures = append(failures, fmt.Errorf("delete %s: %w", k.Resource, err))
		}
		if r.Count > 0 {
			left = append(left, r)
		}
		if k.Type == podType && len(left)+len(failures) > 0 {
			break
		}
	}
	aggregated, err := c.clearAggregated(ctx, ns.Name)
	if err != nil {
		return controller.Result{}, err
	}
	left = append(left, aggregated.left...)
	failures = append(failures, aggregated.failures...)
	if len(left) == 0 && len(failures) == 0 && len(aggregated.undiscovered) == 0 {
		return controller.Result{}, c.finalize(ctx, ns)
	}
	if err := c.report(ctx, ns, left, failures, aggregated.undiscovered); err != nil {
		failures = append(failures, err)
	}
	return controller.Result{RequeueAfter: recheck}, errors.Join(failures...)
}

func rank(k sdk.Kind) int {
	if k.Type == podType {
		return 0
	}
	return 1
}

func (c *Controller) report(ctx context.Context, ns *corev1.Namespace, left []Remaining, failures []error, undiscovered []string) error {
	conditions := Conditions(ns.Status.Conditions, left, failures, undiscovered, time.Now().Truncate(time.Second))
	if equality.Semantic.DeepEqual(conditions, ns.Status.Conditions) {
		return nil
	}
	updated := ns.DeepCopy()
	updated.Status.Conditions = conditions
	_, err := sdk.UpdateStatus(ctx, c.client, updated)
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return nil // The next reconcile updates the status.
	}
	return err
}

// finalize removes the kubernetes finalizer.
func (c *Controller) finalize(ctx context.Context, ns *corev1.Namespace) error {
	done := ns.DeepCopy()
	done.Spec.Finalizers = slices.DeleteFunc(done.Spec.Finalizers, func(f corev1.FinalizerName) bool { return f == corev1.FinalizerKubernetes })
	obj, err := sdk.Encode(done)
	if err != nil {
		return err
	}
	_, err = apiv1.NewObjectServiceClient(c.client.Conn()).Update(ctx, &apiv1.UpdateRequest{
		Object: obj, Subresource: "finalize",
		Key: &apiv1.ObjectKey{Type: sdk.TypeNameOf[*corev1.Namespace](), Name: ns.Name},
	})
	if err != nil {
		return fmt.Errorf("finalize namespace %s: %w", ns.Name, err)
	}
	return nil
}
