package sim_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/testing/randtest"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

// addDetour routes the host NAMESPACE.detour.test to the Service web of the namespace bank.
func addDetour(c *sim.Cluster, namespace string) {
	meta := metav1.ObjectMeta{Namespace: namespace, Name: "detour"}
	sim.Create(c, &corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName, ExternalName: "web.bank.svc"}})
	sim.Create(c, &networkingv1.Ingress{ObjectMeta: meta, Spec: networkingv1.IngressSpec{
		Rules: []networkingv1.IngressRule{{Host: namespace + ".detour.test"}},
		DefaultBackend: &networkingv1.IngressBackend{
			Service: &networkingv1.IngressServiceBackend{Name: "detour", Port: networkingv1.ServiceBackendPort{Number: 80}},
		},
	}})
}

// detourBecomes waits until the proxies' backend for a detour is "503", "unlimited", or limited to some cluster addresses.
func detourBecomes(c *sim.Cluster, namespace, want string) {
	c.Eventually(time.Minute, func(ctx context.Context) error {
		secrets, err := sdk.List[*corev1.Secret](ctx, c.Client, sdk.ListOptions{Namespace: ingressconfig.Namespace})
		if err != nil {
			return err
		}
		got := "missing"
		for _, secret := range secrets.Items {
			shard, err := ingressconfig.Read(secret)
			if err != nil || shard.VirtualHosts[0].Host != namespace+".detour.test" {
				continue
			}
			switch b := shard.VirtualHosts[0].Routes[0].Backends[0]; {
			case b.Status != 0:
				got = fmt.Sprint(b.Status)
			case b.Reach == nil:
				got = "unlimited"
			default:
				got = fmt.Sprint(b.Reach.Except)
			}
		}
		if got != want {
			return fmt.Errorf("the detour of %s is %s, want %s", namespace, got, want)
		}
		return nil
	})
}

func TestUpgradeSharesOnlyTheBackendsInUse(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := sim.NewPrepared(t, 1, 0, func(c *sim.Cluster) { c.Servers[0].Level = level.Floor })
		for _, name := range []string{"bank", "early", "late"} {
			sim.Create(c, &corev1.Namespace{Name: name})
		}
		web := sim.Service("web")
		web.Namespace = "bank"
		web = must(sdk.Create(t.Context(), c.Client, web))
		addDetour(c, "early")
		server := c.Servers[0]
		server.Stop()
		server.Level = 0
		server.Start()
		server.WaitReady()
		time.Sleep(time.Minute)
		detourBecomes(c, "early", "unlimited")

		must(clusterv1.NewClusterServiceClient(c.Client.Conn()).RaiseFeatureLevel(t.Context(), &clusterv1.RaiseFeatureLevelRequest{}))
		detourBecomes(c, "early", fmt.Sprint(web.Spec.ClusterIPs))
		addDetour(c, "late")
		detourBecomes(c, "late", "503")
	})
}

func TestProxiesReturnWithTheirSettings(t *testing.T) {
	simulate(t, 1, 1, func(t *testing.T, c *sim.Cluster) {
		const namespace, name = ingressconfig.Namespace, ingressconfig.IngressFrontend
		ranges := func(list ...string) {
			must(sdk.MergePatch[*corev1.Service](t.Context(), c.Client, namespace, name, "", map[string]any{"spec": map[string]any{"loadBalancerSourceRanges": list}}))
		}
		remove := storePiece(t, c, ingressconfig.Frontend{Name: name}, 80)
		proxiesOn(c, c.Nodes[0].Name)
		ranges("192.0.2.0/24")
		proxies := must(sdk.Get[*appsv1.DaemonSet](t.Context(), c.Client, namespace, "proxy"))
		proxies.Spec.Template.Spec.Containers[0].Env = []corev1.EnvVar{{Name: "MUSTER_TRUSTED_PROXIES", Value: "10.9.0.1"}}
		proxies.ResourceVersion = ""
		must(sdk.Update(t.Context(), c.Client, proxies))
		expectAfterRestart := func(wantRanges string) {
			t.Helper()
			remove()
			time.Sleep(2 * time.Minute)
			if _, err := sdk.Get[*corev1.Service](t.Context(), c.Client, namespace, name); !apierrors.IsNotFound(err) {
				t.Fatalf("the Service still has its ports: %v", err)
			}
			remove = storePiece(t, c, ingressconfig.Frontend{Name: name}, 80)
			proxiesOn(c, c.Nodes[0].Name)
			removePort := storePiece(t, c, ingressconfig.Frontend{Name: name}, 443) // The controller applies the Service again.
			got := fmt.Sprint(frontWith(c, name, 2).Spec.LoadBalancerSourceRanges)
			removePort()
			proxies = must(sdk.Get[*appsv1.DaemonSet](t.Context(), c.Client, namespace, "proxy"))
			if env := proxies.Spec.Template.Spec.Containers[0].Env; got != wantRanges || len(env) != 1 {
				t.Errorf("source ranges %s, want %s; variables %v", got, wantRanges, env)
			}
		}
		expectAfterRestart("[192.0.2.0/24]")
		expectAfterRestart("[192.0.2.0/24]")
		ranges()
		expectAfterRestart("[]")
		remove()
		proxiesOn(c)
	})
}

func TestPolicyOfTheProxiesOutlivesThem(t *testing.T) {
	simulate(t, 1, 1, func(t *testing.T, c *sim.Cluster) {
		remove := storePiece(t, c, ingressconfig.Frontend{Name: "a"}, 80)
		proxiesOn(c, c.Nodes[0].Name)
		sim.Create(c, &networkingv1.NetworkPolicy{Namespace: ingressconfig.Namespace, Name: "office"})
		remove()
		proxiesOn(c)
		time.Sleep(time.Minute)
		must(sdk.Get[*networkingv1.NetworkPolicy](t.Context(), c.Client, ingressconfig.Namespace, "office"))
	})
}
