package apiserver

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/timeseries"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	seriesv1 "github.com/musterhq/muster/proto/muster/series/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/fanout"
)

// A server records series for the whole cluster, so it allows more active series than a node.
const (
	maxRecordedSeries    = 250_000
	maxSeriesOfNamespace = 50_000
)

// metricsReservePercent is the default free space below which an agent on the same disk evicts pods.
const metricsReservePercent = 15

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
		Dir: dir, MaxBytes: int64(s.config.MetricsHistoryMiB) << 20, ReservePercent: metricsReservePercent,
		MaxSeries: maxRecordedSeries, MaxNamespaceSeries: maxSeriesOfNamespace, Logger: s.logger,
	})
	if err != nil {
		s.logger.Error("opening the server's metrics history failed; it stays disabled until the server restarts", "path", dir, "error", err)
		return
	}
	s.metricsHistory = metricshistory.New(metricshistory.Config{
		Name: s.config.Name, Store: store, Replica: s.replica, Components: s.config.Gatherers.All, Logger: s.config.Logger,
		Servers: s.seriesServers, ConnectNode: s.agents.SeriesConnection,
		Allowed: func(r auth.Request) bool {
			allowed, _ := s.authorizer.Decide(r)
			return allowed
		},
	})
}

// registerSeries serves this server's series to the other servers.
func (s *Server) registerSeries() {
	if s.metricsHistory != nil {
		seriesv1.RegisterSeriesServiceServer(s.grpc, timeseries.NewService(s.metricsHistory.Own()))
	}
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
			member.Connect = func() (*grpc.ClientConn, error) {
				return join.Connect(m.GetApiAddress(), s.config.KeyPair.PeerTLS(pki.IsServer, "h2"), s.config.Dial)
			}
		}
		out = append(out, member)
	}
	return out
}
