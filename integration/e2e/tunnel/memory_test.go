//go:build long

// Package tunnel_test measures what tunnels cost a server.
package tunnel_test

import (
	"context"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/integration/bench/fleet"
	"github.com/musterhq/muster/integration/bench/process"
	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/membership/join"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

func TestMain(m *testing.M) { harness.Main(m) }

// BenchmarkServerMemory reports how much a server's resident memory grows with 500 nodes, including their Node
// objects. The nodes run no pods, watch nothing and do not gossip.
func BenchmarkServerMemory(b *testing.B) {
	b.Run("tunnelled", func(b *testing.B) { measure(b, fleet.StartTunnelled) })
	b.Run("direct", func(b *testing.B) { measure(b, startDirect) })
}

func startDirect(ctx context.Context, client kubernetes.Interface, token string, nodes int) (wait func(), err error) {
	parsed, err := join.ParseToken(token)
	if err != nil {
		return func() {}, err
	}
	// The fleet shares one certificate, but every tunnelled node joins.
	for i := range nodes - 1 {
		request := join.Request{Token: parsed, Role: clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE, Name: "spare-" + strconv.Itoa(i)}
		if _, err := join.Join(ctx, request); err != nil {
			return func() {}, err
		}
	}
	gateway := netip.MustParseAddrPort(parsed.Addresses[0]).Addr().As4()
	gateway[3] = 1 // This machine, as the server sees it.
	agents, err := fleet.Start(ctx, client, token, netip.AddrFrom4(gateway), nodes)
	if err != nil {
		return func() {}, err
	}
	return func() { _ = agents.Stop() }, nil
}

func measure(b *testing.B, start func(context.Context, kubernetes.Interface, string, int) (wait func(), err error)) {
	// After a burst of allocations, the server keeps up to 128 MiB of headroom, which it releases gradually.
	const nodes, settle = 500, time.Minute
	for b.Loop() {
		cluster := harness.NewCluster(b, 1, 0, "--node-cidr-mask-size=26")
		config, err := clientcmd.BuildConfigFromFlags("", cluster.Kubeconfig())
		harness.Must(b, err)
		config.QPS = -1
		client, err := kubernetes.NewForConfig(config)
		harness.Must(b, err)
		resident := func() float64 {
			time.Sleep(settle)
			bytes, err := process.Resident(serverPID(b, cluster))
			harness.Must(b, err)
			return float64(bytes) / 1e6
		}
		before := resident()
		ctx, cancel := context.WithTimeout(b.Context(), 10*time.Minute)
		wait, err := start(ctx, client, cluster.Token(b, "--role", "node"), nodes)
		if err == nil {
			err = fleet.WaitReady(ctx, client, nodes)
		}
		if err == nil {
			b.ReportMetric(before, "MB-before")
			b.ReportMetric(resident()-before, "MB-more")
		}
		cancel()
		wait()
		harness.Must(b, err)
	}
}

func serverPID(b *testing.B, cluster *harness.Cluster) int {
	out, err := cluster.Dev(b.Context(), "status")
	for line := range strings.Lines(out) {
		if f := strings.Fields(line); len(f) > 3 && f[2] == "server" {
			if pid, err := strconv.Atoi(f[3]); err == nil {
				return pid
			}
		}
	}
	b.Fatalf("no server in %q: %v", out, err)
	return 0
}
