//go:build long

package sim_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
)

func sharedWith(namespaces any) map[string]any {
	return map[string]any{"metadata": map[string]any{"annotations": map[string]any{ingressconfig.ShareBackendsKey: namespaces}}}
}

func TestRouteToANeighbourNeedsAGrant(t *testing.T) {
	withSites(t, []string{"bank", "shop"}, func(t *testing.T, s *sites) {
		addDetour(s.Cluster, "shop")
		detourBecomes(s.Cluster, "shop", "503")
		time.Sleep(time.Minute)
		const command = "kubectl annotate --overwrite -n bank service web muster.io/share-backends-with=shop"
		found := s.problems(pki.Identity{User: "shop"}, "shop")
		if len(found) != 1 || !strings.Contains(found[0].String(), "run `"+command+"`") {
			t.Errorf("want one problem with the command, got %v", found)
		}

		web := must(sdk.MergePatch[*corev1.Service](t.Context(), s.Client, "bank", "web", "", sharedWith("shop")))
		detourBecomes(s.Cluster, "shop", fmt.Sprint(web.Spec.ClusterIPs))
		time.Sleep(time.Minute)
		s.expectNone("with the grant")
		must(sdk.MergePatch[*corev1.Service](t.Context(), s.Client, "bank", "web", "", sharedWith(nil)))
		detourBecomes(s.Cluster, "shop", "503")
		must(sdk.MergePatch[*corev1.Namespace](t.Context(), s.Client, "", "bank", "", sharedWith("*")))
		detourBecomes(s.Cluster, "shop", fmt.Sprint(web.Spec.ClusterIPs))
	})
}

func TestPrivateNameIsNoProblem(t *testing.T) {
	withSites(t, []string{"shop"}, func(t *testing.T, s *sites) {
		s.change("shop", breakage{edits: edit(
			"name: site}", "name: site, annotations: {muster.io/certificate: letsencrypt}}",
			"tls: [{secretName: tls}]", "tls: [{secretName: never, hosts: [NS.test]}]",
		)})
		time.Sleep(5 * time.Minute)
		s.expectNone("with a private name")
		orders := sdk.ListOptions{FieldSelector: "type=" + string(ingressconfig.ACMESecretType)}
		if found := must(sdk.List[*corev1.Secret](t.Context(), s.Client, orders)).Items; len(found) > 0 {
			t.Errorf("an order has begun: %s", found[0].Name)
		}
		events := fmt.Sprint(must(sdk.List[*corev1.Event](t.Context(), s.Client, sdk.ListOptions{Namespace: "shop"})).Items)
		if !strings.Contains(events, "shop.test is a private name") {
			t.Error("no event names the certificate")
		}
	})
}
