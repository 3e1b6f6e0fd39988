//go:build long

package sim_test

import (
	"io"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"

	"github.com/musterhq/muster/agent"
	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/apiserver"
)

// acceptCounter counts the connections to an agent, including those through its tunnel.
type acceptCounter struct {
	net.Listener
	count *atomic.Int64
}

func (l acceptCounter) Accept() (net.Conn, error) {
	defer l.count.Add(1)
	return l.Listener.Accept()
}

func recordMetrics(n *sim.Node, accepted *atomic.Int64) {
	configure := n.Configure
	n.Configure = func(config *agent.Config) {
		if configure != nil {
			configure(config)
		}
		config.MetricsHistoryBytes = 16 << 20
		config.Listener = acceptCounter{config.Listener, accepted}
	}
	n.Stop()
	n.Start()
}

func queryMetrics(s *sim.Server, query string) string {
	config := s.REST("10.3.0.1", pki.AdminIdentity())
	client := must(rest.HTTPClientFor(config))
	defer utilnet.CloseIdleConnectionsFor(client.Transport)
	response := must(client.Get(config.Host + "/prometheus/api/v1/query?query=" + url.QueryEscape(query)))
	defer response.Body.Close()
	return string(must(io.ReadAll(response.Body)))
}

func TestIdleServersOpenNoConnectionsToNodes(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := sim.NewPrepared(t, 3, 2, func(c *sim.Cluster) {
			for _, s := range c.Servers {
				s.Configure = func(config *apiserver.Config) { config.MetricsHistoryMiB = 64 }
			}
		})
		c.Nodes[1].MoveBehindNAT(nodelink.TunnelAuto)
		var accepted atomic.Int64
		for _, n := range c.Nodes {
			recordMetrics(n, &accepted)
		}
		linkBecomes(c, c.Nodes[1], 15*time.Second, "True "+c.Nodes[1].Host)
		expectQuiet := func(when string) {
			time.Sleep(80 * time.Second)
			accepted.Store(0)
			time.Sleep(130 * time.Second)
			if n := accepted.Load(); n > 0 {
				t.Errorf("%s, the agents accepted %d connections", when, n)
			}
			if got := queryMetrics(c.Leader(), "sum(count_over_time(muster_node_cpu_cores[2m] offset 10s))"); !strings.Contains(got, `,"4"]`) {
				t.Errorf("%s, want two summaries of two nodes: %s", when, got)
			}
		}
		expectQuiet("without a receiver")
		addWebhook(t, c)
		leader := c.Leader()
		leader.Kill()
		time.Sleep(5 * time.Second)
		leader.Start()
		expectQuiet("with a receiver and a new leader")
	})
}
