package sim_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/sdk"
)

// Another ingress controller is installed, takes over what is its own, and is removed again.
func TestIngressControllersTakeTurns(t *testing.T) {
	simulate(t, 1, 1, func(t *testing.T, c *sim.Cluster) {
		for name, class := range map[string]*string{"none": nil, "ours": new("muster"), "old": new("nginx"), "typo": new("ngnix")} {
			sim.Create(c, &networkingv1.Ingress{
				Namespace: "default", Name: name,
				Spec: networkingv1.IngressSpec{IngressClassName: class, Rules: []networkingv1.IngressRule{{Host: name}}},
			})
		}
		ingressesBecome(c, "none: routes address, old: routes address, ours: routes address, typo:")
		sim.Create(c, &networkingv1.IngressClass{
			Name: "nginx", Annotations: map[string]string{networkingv1.AnnotationIsDefaultIngressClass: "true"},
			Spec: networkingv1.IngressClassSpec{Controller: "k8s.io/ingress-nginx"},
		})
		ingressesBecome(c, "none:, old:, ours: routes address, typo:")
		for _, name := range []string{"none", "old"} {
			must(sdk.MergePatch[*networkingv1.Ingress](t.Context(), c.Client, "default", name, "status",
				map[string]any{"status": map[string]any{"loadBalancer": map[string]any{"ingress": []any{map[string]string{"hostname": "theirs"}}}}}, sdk.FieldManager("nginx")))
		}
		time.Sleep(2 * time.Minute)
		ingressesBecome(c, "none: theirs, old: theirs, ours: routes address, typo:")
		if err := sdk.Delete[*networkingv1.IngressClass](t.Context(), c.Client, "", "nginx", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		// A controller needs no class: its addresses are sign enough.
		time.Sleep(time.Minute)
		ingressesBecome(c, "none: theirs, old: theirs, ours: routes address, typo:")
		sim.Create(c, &networkingv1.IngressClass{
			Name: "nginx", Annotations: map[string]string{networkingv1.AnnotationIsDefaultIngressClass: "true"},
			Spec: networkingv1.IngressClassSpec{Controller: "muster.io/ingress"},
		})
		ingressesBecome(c, "none: routes theirs, old: routes address, ours: routes address, typo:")
		time.Sleep(3 * time.Second) // Events come in rounds, a second apart.
		var told []string
		for _, e := range must(sdk.List[*corev1.Event](t.Context(), c.Client, sdk.ListOptions{Namespace: "default"})).Items {
			if e.InvolvedObject.Kind == "Ingress" {
				told = append(told, e.InvolvedObject.Name+" "+e.Reason)
			}
		}
		slices.Sort(told)
		if !slices.Equal(slices.Compact(told), []string{"none LeftToAnother", "none ServedTwice", "old LeftToAnother", "typo UnknownClass"}) {
			t.Errorf("events: %q", told)
		}
		must(sdk.DeleteCollection[*networkingv1.Ingress](t.Context(), c.Client, sdk.ListOptions{Namespace: "default"}, sdk.DeleteOptions{}))
		noProxies(c)
	})
}

// ingressesBecome waits until the Ingresses, whose hosts are their names, have these routes and addresses.
func ingressesBecome(c *sim.Cluster, want string) {
	c.Eventually(time.Minute, func(ctx context.Context) error {
		ingresses, err := sdk.List[*networkingv1.Ingress](ctx, c.Client, sdk.ListOptions{})
		if err != nil {
			return err
		}
		secrets, err := sdk.List[*corev1.Secret](ctx, c.Client, sdk.ListOptions{Namespace: ingressconfig.Namespace})
		if err != nil {
			return err
		}
		var got []string
		for _, ing := range ingresses.Items {
			text := ing.Name + ":"
			if slices.ContainsFunc(secrets.Items, func(s *corev1.Secret) bool {
				p, err := ingressconfig.Read(s)
				return err == nil && p.VirtualHosts[0].Host == ing.Name
			}) {
				text += " routes"
			}
			for _, a := range ing.Status.LoadBalancer.Ingress {
				text += " " + cmp.Or(a.Hostname, "address")
			}
			got = append(got, text)
		}
		if all := strings.Join(got, ", "); all != want {
			return fmt.Errorf("the Ingresses are %q, want %q", all, want)
		}
		return nil
	})
}
