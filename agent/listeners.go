package agent

import (
	"context"
	"errors"
	"net/http"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/kubeletapi"
	"github.com/musterhq/muster/agent/stream"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/internal/process/support"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/timeseries"
	"github.com/musterhq/muster/internal/timeseries/summary"
	"github.com/musterhq/muster/internal/transport/serve"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
	podscrapev1 "github.com/musterhq/muster/proto/muster/podscrape/v1"
	seriesv1 "github.com/musterhq/muster/proto/muster/series/v1"
	summaryv1 "github.com/musterhq/muster/proto/muster/summary/v1"
	supportv1 "github.com/musterhq/muster/proto/muster/support/v1"
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/sdk/review"
)

// serve serves gRPC and the kubelet API on one port.
func (a *Agent) serve(ctx context.Context) error {
	guard := access.NewGuard(access.UserFromPeer)
	streams := stream.New(a.pods, wakingRuntime{a.cfg.Runtime, a})
	streams.Redact = a.redact
	both := serve.NewBoth(a.cfg.Logger.With("component", "service"), a.cfg.Listener, a.cfg.KeyPair, guard, a.kubeletAPI(streams))
	polled := both.Lasting()
	podscrapev1.RegisterPodScrapeServiceServer(both.GRPC, a.scraper)
	agentv1.RegisterAgentServiceServer(polled, &service{agent: a, streams: streams})
	volumev1.RegisterSnapshotServiceServer(both.GRPC, snapshot.Service{Manager: a.snapshots})
	volumev1.RegisterNodeBackupServiceServer(both.GRPC, a.backups)
	volumev1.RegisterReplicaServiceServer(both.GRPC, a.replicas.Node)
	transferv1.RegisterNodeTransferServiceServer(both.GRPC, a.transfers)
	trashv1.RegisterNodeTrashServiceServer(both.GRPC, a.trash)
	trashv1.RegisterNodeCaptureServiceServer(both.GRPC, a.newCaptures())
	logsv1.RegisterNodeLogServiceServer(polled, a.archive)
	if a.history != nil {
		seriesv1.RegisterSeriesServiceServer(polled, timeseries.NewService(a.history))
		summaryv1.RegisterSummaryServiceServer(polled, summary.Service{Node: a.cfg.NodeName, Store: a.history})
	}
	gatherers := new(support.Gatherers)
	gatherers.Set("agent", a.cfg.Metrics)
	supportv1.RegisterSupportServiceServer(both.GRPC, &support.Service{Logger: a.cfg.Logger, Gatherers: gatherers, Checks: a.health.checks})
	if err := guard.CheckServer(both.GRPC); err != nil {
		return err
	}
	return both.Run(ctx)
}

func (a *Agent) kubeletAPI(streams *stream.Server) http.Handler {
	return kubeletapi.New(kubeletapi.Config{
		Node: a.cfg.NodeName, Verify: a.cfg.KeyPair.Verify, Reviews: review.New(a.client),
		Pods: func() []*corev1.Pod { return a.pods.List() }, Stats: a.stats, Metrics: a.cfg.Metrics, Probes: a.probes,
		Healthy: func(ctx context.Context) error {
			if _, message := a.notReadyReason(ctx); message != "" {
				return errors.New(message)
			}
			return nil
		},
		Logs: a.logReader.read, Sessions: streams, Logger: a.cfg.Logger.With("component", "kubelet API"),
	})
}
