package alerting_test

import (
	"strings"
	"testing"
	"time"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/sdk"
)

// The failures are older than the usual measurements when the server restarts, so only the nodes' history has them.
func TestAQuietSiteIsDownUntilARequestSucceeds(t *testing.T) {
	const site = "quiet"
	simulate(t, func(c *cluster) {
		c.apply(shop, namespaceManifest)
		c.apply(shop, workload{name: site, replicas: 1, routed: true}.manifests()...)
		c.addReceiver("hook", "webhook", shop)
		expect := func(when string, messages, problems int) {
			got := c.receiver.received("hook")
			status := c.status().GetProblems()
			if len(got) != messages || len(status) != problems {
				c.t.Fatalf("%s: got the messages %v, and the problems %v", when, got, status)
			}
		}
		visit := func() {
			c.request(shop, site)
			time.Sleep(5 * time.Minute)
		}
		time.Sleep(2 * time.Minute)
		visit()

		c.app(site).setFault(status500)
		began := time.Now()
		visit() // Each of the two nodes gets a request.
		expect("after two failures", 0, 0)
		visit()
		expect("after four failures", 1, 1)

		note := []byte(`{"metadata": {"annotations": {"example.com/owner": "me"}}}`)
		_, err := sdk.Patch[*networkingv1.Ingress](c.t.Context(), c.Client, shop, site, "", types.MergePatchType, note)
		c.check(err)
		time.Sleep(8 * time.Minute)
		c.Servers[0].Kill()
		c.Servers[0].Start()
		time.Sleep(5 * time.Minute)
		expect("after a note and a restart", 1, 1)
		p := c.status().GetProblems()[0]
		late := p.GetSince().AsTime().Sub(began).Abs()
		if p.GetTitle() != "Requests to quiet.test fail" || !strings.HasPrefix(p.GetExplanation(), "4 of 4") || late > 15*time.Second {
			c.t.Errorf("the outage began at %s, but the problem is %v", began, p)
		}

		c.app(site).setFault(healthy)
		visit()
		expect("after a success", 2, 0)
	})
}
