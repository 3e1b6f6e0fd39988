//go:build e2e

package cluster_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/kubeconfig"
)

// BenchmarkNewRoute measures the time from the call that creates an Ingress to its first answer,
// while the proxies run.
func BenchmarkNewRoute(b *testing.B) {
	run := func(args ...string) string {
		out, err := cluster.Kubectl(context.Background(), harness.OwnKubectl(), "", append([]string{"-n", "routes"}, args...)...)
		harness.Must(b, err)
		return out
	}
	run("create", "namespace", "routes")
	defer run("delete", "namespace", "routes")
	run("apply", "-f", filepath.Join(harness.Root(), "deploy", "examples", "ingress"))
	run("rollout", "status", "deployment/site")
	run("-n", "muster-ingress", "rollout", "status", "daemonset/proxy")
	address := strings.Fields(run("get", "ingress", "site", "-o", "jsonpath={.status.loadBalancer.ingress[*].ip}"))[0]
	config, err := kubeconfig.Load(cluster.Kubeconfig())
	harness.Must(b, err)
	client, err := sdk.Dial(config)
	harness.Must(b, err)
	defer client.Close()
	site, err := sdk.Get[*networkingv1.Ingress](b.Context(), client, "routes", "site")
	harness.Must(b, err)
	var took []time.Duration
	for b.Loop() {
		name := fmt.Sprint("r", len(took))
		begin := time.Now()
		_, err := sdk.Create(b.Context(), client, &networkingv1.Ingress{
			Namespace: "routes", Name: name,
			Spec: networkingv1.IngressSpec{Rules: []networkingv1.IngressRule{{Host: name + ".example.com", IngressRuleValue: site.Spec.Rules[0].IngressRuleValue}}},
		})
		harness.Must(b, err)
		harness.Must(b, untilRouted(b.Context(), address, name+".example.com"))
		took = append(took, time.Since(begin))
	}
	slices.Sort(took)
	b.ReportMetric(took[len(took)/2].Seconds()*1000, "median-ms")
	b.ReportMetric(took[len(took)*9/10].Seconds()*1000, "p90-ms")
}

// untilRouted asks for a host every half millisecond until it is answered with 200.
func untilRouted(ctx context.Context, address, host string) error {
	ctx, cancel := context.WithTimeout(ctx, poll.Limit)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(address, "80"), nil)
	if err != nil {
		return err
	}
	request.Host = host
	for pace := time.Tick(500 * time.Microsecond); ; <-pace {
		response, err := direct.RoundTrip(request)
		if err != nil {
			return err
		}
		_, _ = io.Copy(io.Discard, response.Body)
		response.Body.Close()
		if response.StatusCode == http.StatusOK {
			return nil
		}
	}
}

// direct heeds no proxy that the environment names.
var direct = &http.Transport{}
