package sim_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/sdk"
)

// storePiece does what a controller does, and returns what deletes the piece.
func storePiece(t *testing.T, c *sim.Cluster, front ingressconfig.Frontend, port uint16) (remove func()) {
	t.Helper()
	_, err := sdk.Create(t.Context(), c.Client, &corev1.Namespace{
		Name: ingressconfig.Namespace, Labels: map[string]string{"app.kubernetes.io/managed-by": "muster", "pod-security.kubernetes.io/enforce": "restricted"}})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		t.Fatal(err)
	}
	piece := ingressconfig.Shard{Frontend: front, VirtualHosts: []ingressconfig.VirtualHost{{Port: port, Protocol: ingressconfig.HTTP}}}
	secret := must(piece.Secret(fmt.Sprint(front.Name, "-", port), "test"))
	sim.Create(c, secret)
	return func() {
		if err := sdk.Delete[*corev1.Secret](t.Context(), c.Client, secret.Namespace, secret.Name, sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
	}
}

// proxiesOn waits until there are no other proxies than a ready one on each of these nodes.
func proxiesOn(c *sim.Cluster, nodes ...string) (pods []string) {
	c.Eventually(time.Minute, func(ctx context.Context) error {
		page, err := sdk.List[*corev1.Pod](ctx, c.Client, sdk.ListOptions{Namespace: ingressconfig.Namespace})
		if err != nil {
			return err
		}
		var on []string
		pods = nil
		for _, p := range page.Items {
			if !sim.IsReady(p) {
				return fmt.Errorf("%s is not ready: %+v", p.Name, p.Status)
			}
			on, pods = append(on, p.Spec.NodeName), append(pods, p.Name)
		}
		slices.Sort(on)
		if !slices.Equal(on, nodes) {
			return fmt.Errorf("proxies are on %v, want %v", on, nodes)
		}
		return nil
	})
	return pods
}

func frontWith(c *sim.Cluster, name string, ports int) (s *corev1.Service) {
	c.Eventually(10*time.Second, func(ctx context.Context) (err error) {
		if s, err = sdk.Get[*corev1.Service](ctx, c.Client, ingressconfig.Namespace, name); err == nil && (len(s.Spec.Ports) != ports || len(s.Status.LoadBalancer.Ingress) == 0) {
			return fmt.Errorf("ports %v at %v", s.Spec.Ports, s.Status)
		}
		return err
	})
	return s
}

func noProxies(c *sim.Cluster) {
	c.Eventually(2*time.Minute, func(ctx context.Context) error {
		_, namespace := sdk.Get[*corev1.Namespace](ctx, c.Client, "", ingressconfig.Namespace)
		_, binding := sdk.Get[*rbacv1.ClusterRoleBinding](ctx, c.Client, "", ingressconfig.EndpointsRole)
		if !apierrors.IsNotFound(namespace) || !apierrors.IsNotFound(binding) {
			return errors.New("the proxies' namespace or rights are left")
		}
		return nil
	})
}

func TestProxiesComeAndGo(t *testing.T) {
	simulate(t, 1, 2, func(t *testing.T, c *sim.Cluster) {
		noProxies(c)
		remove := storePiece(t, c, ingressconfig.Frontend{Name: "a", Labels: map[string]string{"team": "x"}}, 80)
		proxiesOn(c, c.Nodes[0].Name, c.Nodes[1].Name)
		first := frontWith(c, "a", 1)
		if first.Spec.Ports[0].NodePort != 0 || first.Labels["team"] != "x" || c.Nodes[0].Runtime.Pulls() != 0 {
			t.Errorf("%v, %d pulls", first, c.Nodes[0].Runtime.Pulls())
		}
		checkProxiesRights(t, c)

		// What an administrator adds stays, and what a piece wants no longer goes.
		must(sdk.MergePatch[*corev1.Service](t.Context(), c.Client, ingressconfig.Namespace, "a", "", map[string]any{"metadata": map[string]any{"labels": map[string]string{"mine": "y"}}}))
		removeOther := storePiece(t, c, ingressconfig.Frontend{Name: "a"}, 443)
		both := frontWith(c, "a", 2)
		remove()
		if s := frontWith(c, "a", 1); s.Labels["team"] != "" || s.Labels["mine"] != "y" || !slices.Contains(both.Spec.Ports, s.Spec.Ports[0]) || !slices.Contains(both.Spec.Ports, first.Spec.Ports[0]) {
			t.Errorf("%v, after %v", s, both.Spec.Ports)
		}

		must(sdk.MergePatch[*corev1.Node](t.Context(), c.Client, "", c.Nodes[1].Name, "", map[string]any{"metadata": map[string]any{"labels": map[string]string{"muster.io/ingress": "true"}}}))
		proxiesOn(c, c.Nodes[1].Name)
		removeOther()
		noProxies(c)
	})
}

func checkProxiesRights(t *testing.T, c *sim.Cluster) {
	t.Helper()
	for what, want := range map[authorizationv1.ResourceAttributes]bool{
		{Verb: "watch", Resource: "secrets", Namespace: ingressconfig.Namespace}:  true,
		{Verb: "watch", Resource: "services", Namespace: ingressconfig.Namespace}: true,
		{Verb: "watch", Resource: "endpointslices", Group: "discovery.k8s.io"}:    true,
		{Verb: "watch", Resource: "secrets"}:                                      false,
		{Verb: "list", Resource: "secrets", Namespace: "default"}:                 false,
		{Verb: "update", Resource: "secrets", Namespace: ingressconfig.Namespace}: false,
	} {
		review := must(sdk.Create(t.Context(), c.Client, &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
			User: "system:serviceaccount:muster-ingress:proxy", ResourceAttributes: &what,
		}}))
		if review.Status.Allowed != want {
			t.Errorf("%+v: allowed is %v", what, !want)
		}
	}
}

func TestRefusedFrontHoldsUpNoOther(t *testing.T) {
	simulate(t, 1, 1, func(t *testing.T, c *sim.Cluster) {
		removeBad := storePiece(t, c, ingressconfig.Frontend{Name: "a", Labels: map[string]string{"no spaces": "here"}}, 80)
		remove := storePiece(t, c, ingressconfig.Frontend{Name: "b"}, 80)
		frontWith(c, "b", 1)
		told := func(want bool) {
			c.Eventually(10*time.Second, func(ctx context.Context) error {
				m, err := sdk.Get[*corev1.ConfigMap](ctx, c.Client, ingressconfig.Namespace, "fronts")
				if err == nil && (strings.Contains(m.Data["refused.a"], "no spaces") != want || m.Data["refused.b"] != "") {
					return fmt.Errorf("noted: %v", m.Data)
				}
				return err
			})
		}
		told(true)
		removeBad()
		told(false)
		remove()
		noProxies(c)
	})
}

// A new proxy that does not get ready takes no old one's place.
func TestOldProxyServesUntilTheNewOneDoes(t *testing.T) {
	simulate(t, 1, 1, func(t *testing.T, c *sim.Cluster) {
		remove := storePiece(t, c, ingressconfig.Frontend{Name: "a"}, 80)
		node := c.Nodes[0]
		old := proxiesOn(c, node.Name)[0]
		answering := must(sdk.Get[*corev1.Pod](t.Context(), c.Client, ingressconfig.Namespace, old)).Status.PodIP
		node.Answering.Store(&answering)
		must(sdk.MergePatch[*corev1.Node](t.Context(), c.Client, "", node.Name, "", map[string]any{"metadata": map[string]any{"labels": map[string]string{"muster.io/ingress": "true"}}}))
		time.Sleep(20 * time.Second)
		pods := must(sdk.List[*corev1.Pod](t.Context(), c.Client, sdk.ListOptions{Namespace: ingressconfig.Namespace})).Items
		if len(pods) != 2 || slices.ContainsFunc(pods, func(p *corev1.Pod) bool { return p.DeletionTimestamp != nil || sim.IsReady(p) != (p.Name == old) }) {
			t.Errorf("pods: %v", pods)
		}
		node.Answering.Store(nil)
		if now := proxiesOn(c, node.Name); now[0] == old {
			t.Error("the old one stays")
		}
		remove()
		noProxies(c)
	})
}

// The namespace of the pieces is deleted just after one has come, or just before.
func TestIngressOutlivesTheProxiesNamespace(t *testing.T) {
	simulate(t, 1, 1, func(t *testing.T, c *sim.Cluster) {
		ingress := &networkingv1.Ingress{Namespace: "default", Name: "web", Spec: networkingv1.IngressSpec{
			DefaultBackend: &networkingv1.IngressBackend{Service: &networkingv1.IngressServiceBackend{Name: "web", Port: networkingv1.ServiceBackendPort{Number: 8080}}},
		}}
		check := func(errs ...error) {
			t.Helper()
			if err := errors.Join(errs...); err != nil {
				t.Fatal(err)
			}
		}
		addresses := func() int {
			time.Sleep(5 * time.Second)
			return len(must(sdk.Get[*networkingv1.Ingress](t.Context(), c.Client, "default", "web")).Status.LoadBalancer.Ingress)
		}
		c.Nodes[0].Answering.Store(new(string))
		sim.Create(c, ingress)
		if addresses() != 0 {
			t.Error("it has an address at which nobody answers")
		}
		c.Nodes[0].Answering.Store(nil)
		first := proxiesOn(c, c.Nodes[0].Name)[0]
		if addresses() != 1 {
			t.Error("it has no address")
		}
		check(sdk.Delete[*corev1.Namespace](t.Context(), c.Client, "", ingressconfig.Namespace, sdk.DeleteOptions{}))
		time.Sleep(time.Minute)
		if proxiesOn(c, c.Nodes[0].Name)[0] == first {
			t.Error("the proxy was not deleted")
		}

		sim.Create(c, &corev1.ConfigMap{Namespace: ingressconfig.Namespace, Name: "slow", Finalizers: []string{"example.com/slow"}})
		check(sdk.Delete[*networkingv1.Ingress](t.Context(), c.Client, "default", "web", sdk.DeleteOptions{}))
		c.Eventually(time.Minute, func(ctx context.Context) error {
			if ns, err := sdk.Get[*corev1.Namespace](ctx, c.Client, "", ingressconfig.Namespace); err != nil || ns.DeletionTimestamp == nil {
				return errors.Join(err, errors.New("the namespace is not being deleted"))
			}
			return nil
		})
		sim.Create(c, ingress)
		time.Sleep(time.Second)
		_, err := sdk.MergePatch[*corev1.ConfigMap](t.Context(), c.Client, ingressconfig.Namespace, "slow", "", map[string]any{"metadata": map[string]any{"finalizers": nil}})
		check(err)
		proxiesOn(c, c.Nodes[0].Name)
		check(sdk.Delete[*networkingv1.Ingress](t.Context(), c.Client, "default", "web", sdk.DeleteOptions{}))
		noProxies(c)
	})
}
