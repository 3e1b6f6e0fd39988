package apiserver

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/timeseries"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	podscrapev1 "github.com/musterhq/muster/proto/muster/podscrape/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/fanout"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// A server records series for the whole cluster, so it allows more active series than a node.
const (
	maxRecordedSeries    = 250_000
	maxSeriesOfNamespace = 50_000
)

// wireMetricsHistory opens the metrics history, if it is enabled. The server runs without it if that fails. A
// disabled history is deleted, because nothing would expire it.
func (s *Server) wireMetricsHistory() {
	dir := filepath.Join(s.config.DataDir, "server-metrics")
	if s.config.MetricsHistoryMiB == 0 {
		if err := os.RemoveAll(dir); err != nil {
			s.logger.Warn("deleting the disabled metrics history failed", "path", dir, "error", err)
		}
		return
	}
	store, err := timeseries.Open(timeseries.Config{
		Dir: dir, MaxBytes: int64(s.config.MetricsHistoryMiB) << 20, Reserve: s.config.Eviction.Floor,
		MaxSeries: maxRecordedSeries, MaxNamespaceSeries: maxSeriesOfNamespace, Logger: s.logger,
		Compress: true,
	})
	if err != nil {
		s.logger.Error("opening the server's metrics history failed; it stays disabled until the server restarts", "path", dir, "error", err)
		return
	}
	s.features.metricsHistory = metricshistory.New(metricshistory.Config{
		Name: s.config.Name, Store: store, Replica: s.replica, Components: s.config.Gatherers.All, Logger: s.config.Logger,
		Servers: s.seriesServers, ConnectNode: s.agents.BorrowNode,
		Allowed: func(r auth.Request) bool {
			allowed, _ := s.authorizer.Decide(r)
			return allowed
		},
	})
}

// seriesServers returns the servers that hold series, ordered by name.
func (s *Server) seriesServers() []fanout.Member {
	// Without WithState, the call reads only the local state and cannot fail.
	listed, _ := s.cluster.ListMembers(context.Background(), &clusterv1.ListMembersRequest{})
	live := s.cluster.LiveRESTAddresses()
	var out []fanout.Member
	for _, m := range listed.GetMembers() {
		member := fanout.Member{Name: m.GetId()}
		if m.GetId() != s.config.Name {
			member.Down = !slices.Contains(live, m.GetRestAddress())
			member.Connect = fanout.WhenReady(func() (*grpc.ClientConn, error) {
				return join.Connect(m.GetApiAddress(), s.config.KeyPair.PeerTLS(pki.IsServer, "h2"), s.config.Dial)
			})
		}
		out = append(out, member)
	}
	return out
}

// measurers returns the handlers of the resource metrics API. The meter is created later, because it depends on the
// object service.
func (f *features) measurers() map[string]objects.Measurer {
	return map[string]objects.Measurer{
		"nodes.metrics.k8s.io": func(ctx context.Context, t objects.Target, labels, fields string) ([]registry.Object, error) {
			return f.meter.Nodes(ctx, t, labels, fields)
		},
		"pods.metrics.k8s.io": func(ctx context.Context, t objects.Target, labels, fields string) ([]registry.Object, error) {
			return f.meter.Pods(ctx, t, labels, fields)
		},
	}
}

// Usage implements resourcemetrics.Agents. It skips a node that is known to be unreachable.
func (a nodeAgents) Usage(ctx context.Context, node string) (*agentv1.UsageResponse, error) {
	found, err := a.node(ctx, node)
	if err != nil {
		return nil, err
	}
	if nodestate.Unreachable(found) {
		return nil, status.Errorf(codes.Unavailable, "node %s: %s", node, nodestate.Condition(found, corev1.NodeReady).Message)
	}
	address, err := addressOf(found)
	if err != nil {
		return nil, err
	}
	return a.client.Usage(ctx, node, address)
}

// ReachableAddress implements custommetrics.Agents.
func (a nodeAgents) ReachableAddress(ctx context.Context, node string) (string, error) {
	found, err := a.node(ctx, node)
	if err != nil {
		return "", err
	}
	if nodestate.Unreachable(found) {
		return "", fmt.Errorf("node %s is not responding", node)
	}
	return addressOf(found)
}

// PodScrape implements custommetrics.Agents.
func (a nodeAgents) PodScrape(node, address string) (podscrapev1.PodScrapeServiceClient, io.Closer, error) {
	conn, err := a.client.Connect(node, address)
	if err != nil {
		return nil, nil, err
	}
	return podscrapev1.NewPodScrapeServiceClient(conn), conn, nil
}
