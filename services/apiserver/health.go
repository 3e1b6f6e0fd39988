package apiserver

import (
	"cmp"
	"context"
	"time"

	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/musterhq/muster/internal/process/support"
	"github.com/musterhq/muster/internal/process/tick"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	supportv1 "github.com/musterhq/muster/proto/muster/support/v1"
)

// The interval and timeout of the gRPC health check.
const (
	healthInterval = time.Second
	healthTimeout  = 3 * time.Second
)

// setHealth sets the health of the whole server and of ObjectService.
func (s *Server) setHealth(status healthv1.HealthCheckResponse_ServingStatus) {
	for _, service := range []string{"", apiv1.ObjectService_ServiceDesc.ServiceName} {
		s.health.SetServingStatus(service, status)
	}
}

// reportHealth keeps the gRPC health status in line with /readyz: not serving without a quorum, which reads
// need too, or once shutdown has begun. ClusterService serves until shutdown, because it lists members
// without a quorum. A full disk blocks writes on all servers alike, and makes none unhealthy.
func (s *Server) reportHealth(ctx context.Context) error {
	defer s.health.Shutdown()
	for {
		status := healthv1.HealthCheckResponse_SERVING
		try, cancel := context.WithTimeout(ctx, s.objects.ReadTimeout(healthTimeout))
		if err := s.objects.Ready(try); err != nil {
			status = healthv1.HealthCheckResponse_NOT_SERVING
		}
		cancel()
		s.setHealth(status)
		if !tick.Wait(ctx, healthInterval) {
			return nil
		}
	}
}

// registerSupport registers the services for support dumps, which describe this server and relay to other
// members.
func (s *Server) registerSupport() {
	gatherers := cmp.Or(s.config.Gatherers, new(support.Gatherers))
	gatherers.Set("apiserver", s.config.Metrics)
	supportv1.RegisterSupportServiceServer(s.grpc, &support.Service{Logger: s.logger, Gatherers: gatherers, Checks: s.checks})
	supportv1.RegisterRelayServiceServer(s.grpc, &support.Caller{KeyPair: s.config.KeyPair, Dial: s.dialer.Dial})
}

// checks runs the server checks of `muster health`.
func (s *Server) checks(ctx context.Context) []*agentv1.HealthCheck {
	ctx, cancel := context.WithTimeout(ctx, s.objects.ReadTimeout(healthTimeout))
	defer cancel()
	serving := &agentv1.HealthCheck{Name: "serving", Status: agentv1.HealthStatus_HEALTH_STATUS_OK}
	if obstacle := s.Obstacle(); obstacle != nil {
		serving.Status, serving.Message = agentv1.HealthStatus_HEALTH_STATUS_FAILED, obstacle.Error()
	} else if err := s.objects.Ready(ctx); err != nil {
		serving.Status, serving.Message = agentv1.HealthStatus_HEALTH_STATUS_FAILED, "reads fail without a quorum of servers: "+err.Error()
	}
	disk := &agentv1.HealthCheck{Name: "disk", Status: agentv1.HealthStatus_HEALTH_STATUS_OK}
	if err := CheckDiskSpace(s.config.DataDir); err != nil && !s.config.InMemory {
		disk.Status, disk.Message = agentv1.HealthStatus_HEALTH_STATUS_WARNING, err.Error()
	}
	return []*agentv1.HealthCheck{serving, disk}
}
