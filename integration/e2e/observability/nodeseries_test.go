//go:build long

package observability_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// Nodes record real containers and a real proxy, keep sampling without servers, and end a deleted pod's series.
func TestNodeSeries(t *testing.T) {
	c, kubectl := harness.NewExampleCluster(t, 1, 1)
	for _, args := range []string{
		"create deployment web --image jwilder/whoami --port 8000",
		"expose deployment web --port 80 --target-port 8000",
		"create ingress site --rule site.example.com/*=web:80",
		"rollout status deployment/web",
	} {
		kubectl.Do(t, harness.Step{Args: args})
	}
	poll.NoError(t, func() error {
		address := strings.TrimSpace(kubectl.Output(t, "get", "ingress", "site", "-o", "jsonpath={.status.loadBalancer.ingress[0].ip}"))
		if address == "" {
			return errors.New("the Ingress has no address")
		}
		return visitSite(t, address)
	})
	const web = `{namespace="default", workload="web", workload_kind="Deployment", node="node1"}`
	for _, expression := range []string{
		"container_cpu_usage_seconds_total" + web, "container_memory_working_set_bytes" + web,
		"container_network_transmit_bytes_total" + web, "kube_pod_status_ready" + web,
		`node_cpu_seconds_total{mode="idle"}`, "node_memory_MemAvailable_bytes", "node_filesystem_avail_bytes", "node_network_receive_bytes_total",
		`muster_ingress_requests_total{namespace="default", kind="Ingress", name="site", service="web", code="2xx"}`,
	} {
		awaitSamples(t, c.Kubeconfig(), expression+" > 0")
	}

	c.MustDev(t, "kill", "server1")
	down := time.Now()
	<-time.After(20 * time.Second) // longer than the sampling interval
	up := time.Now()
	c.MustDev(t, "start", "server1")
	awaitSamples(t, c.Kubeconfig(), fmt.Sprintf("count_over_time(container_memory_rss%s[%ds] @ %d) > 0", web, up.Unix()-down.Unix()-1, up.Unix()))

	kubectl.Do(t, harness.Step{Args: "delete deployment web --cascade=foreground"})
	// Without staleness markers, the series would be returned for five more minutes, and the poll would time out.
	awaitSamples(t, c.Kubeconfig(), "count_over_time(container_memory_rss"+web+"[10m]) unless container_memory_rss")
}

func visitSite(t *testing.T, address string) error {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address, nil)
	if err != nil {
		return err
	}
	request.Host = "site.example.com"
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 5 * time.Second}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("the Ingress returned %s", response.Status)
	}
	return nil
}
