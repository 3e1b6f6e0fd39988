package sim_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/sdk"
)

// Another load balancer is installed, takes over a service, and is removed again. Whose an
// address is, the servers record.
func TestLoadBalancersTakeTurns(t *testing.T) {
	simulate(t, 1, 2, func(t *testing.T, c *sim.Cluster) {
		service := sim.Service("web")
		service.Spec.Type, service.Spec.LoadBalancerClass = corev1.ServiceTypeLoadBalancer, new("muster.io/nodes")
		sim.Create(c, service)
		nodes := []string{c.Nodes[0].Host, c.Nodes[1].Host}
		check := func(ctx context.Context, want []string) error {
			s, err := sdk.Get[*corev1.Service](ctx, c.Client, service.Namespace, service.Name)
			if err != nil {
				return err
			}
			var got []string
			for _, in := range s.Status.LoadBalancer.Ingress {
				got = append(got, in.IP)
			}
			if !slices.Equal(got, want) {
				return fmt.Errorf("answers at %v, want %v; written by %v", got, want, s.ManagedFields)
			}
			return nil
		}
		becomes := func(want ...string) {
			t.Helper()
			c.Eventually(10*time.Second, func(ctx context.Context) error { return check(ctx, want) })
		}
		write := func(addresses ...string) {
			t.Helper()
			ingress := []map[string]any{}
			for _, a := range addresses {
				ingress = append(ingress, map[string]any{"ip": a})
			}
			must(sdk.MergePatch[*corev1.Service](t.Context(), c.Client, service.Namespace, service.Name, "status",
				map[string]any{"status": map[string]any{"loadBalancer": map[string]any{"ingress": ingress}}}, sdk.FieldManager("another")))
		}
		becomes(nodes...)
		// Nodes' addresses may be another's, too: one that gives only some of them, say.
		for _, theirs := range []string{"203.0.113.9", nodes[1]} {
			write(theirs)
			c.Nodes[0].Kill()
			time.Sleep(time.Minute)
			c.Nodes[0].Start()
			c.WaitNodes()
			if err := check(t.Context(), []string{theirs}); err != nil {
				t.Fatal(err)
			}
		}
		write()
		becomes(nodes...)
	})
}
