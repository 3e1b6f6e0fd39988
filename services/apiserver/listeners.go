package apiserver

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	reflectionv1alpha "google.golang.org/grpc/reflection/grpc_reflection_v1alpha"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/transport/tunnel"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	encryptionv1 "github.com/musterhq/muster/proto/muster/encryption/v1"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"

	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/transport/serve"
	"github.com/musterhq/muster/sdk/exchange"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/descriptors"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard/jsonrpc"
	"github.com/musterhq/muster/services/apiserver/internal/store/encryptionservice"
)

// Methods of gRPC's standard services, whose protos declare no roles.
var (
	healthMethods = []string{
		healthv1.Health_Check_FullMethodName, healthv1.Health_Watch_FullMethodName, healthv1.Health_List_FullMethodName,
	}
	reflectionMethods = []string{
		reflectionv1.ServerReflection_ServerReflectionInfo_FullMethodName,
		reflectionv1alpha.ServerReflection_ServerReflectionInfo_FullMethodName,
	}
	// allRoles may use reflection, as they may use discovery over HTTPS.
	allRoles = []accessv1.Role{
		accessv1.Role_ROLE_ADMIN, accessv1.Role_ROLE_SERVER, accessv1.Role_ROLE_SCHEDULER,
		accessv1.Role_ROLE_CONTROLLER_MANAGER, accessv1.Role_ROLE_NODE, accessv1.Role_ROLE_USER,
	}
)

func (s *Server) wireGRPC() error {
	guard := access.NewGuard(func(ctx context.Context) (access.User, error) {
		user, err := s.authn.AuthenticateRPC(ctx)
		return user, rpc.Refused(err)
	})
	guard.Declare([]accessv1.Role{accessv1.Role_ROLE_ANONYMOUS}, healthMethods...)
	guard.Declare(allRoles, reflectionMethods...)
	tlsConfig := s.config.KeyPair.ServerTLS(tls.VerifyClientCertIfGiven, "h2", tunnel.ALPN)
	s.rpc = rpc.New(s.objects, s.gate, s.logger)
	s.rpc.SetAuditLog(s.audit)
	s.rpc.SetAggregator(s.aggregator)
	unary := []grpc.UnaryServerInterceptor{withCallTimeout, s.auditMethods, s.rpc.AuditInterceptor, s.rpc.FairnessInterceptor}
	stream := []grpc.StreamServerInterceptor{s.authn.Stream}
	s.grpc.json = jsonrpc.New(jsonrpc.Config{
		Verify: s.config.KeyPair.Verify, Admit: []grpc.StreamServerInterceptor{panics.Stream(s.logger), guard.Stream()}, Unary: unary, Stream: stream,
	})
	// Tunnels are among the callers, so revocation and CA rotation close them too.
	callers := s.callers.Credentials(serve.HandedOver(credentials.NewTLS(tlsConfig), s.config.KeyPair.Verify))
	s.grpc.Server = serve.NewGRPCServer(s.logger, s.tunnels.Credentials(callers), guard,
		grpc.ChainUnaryInterceptor(s.readers.Unary), grpc.ChainUnaryInterceptor(unary...),
		grpc.ChainStreamInterceptor(stream...), grpc.ChainStreamInterceptor(s.readers.Watch),
		grpc.ForceServerCodecV2(s.readers.Codec(rpc.Limited(exchange.Codec()))))
	apiv1.RegisterObjectServiceServer(s.grpc, s.rpc)
	backupv1.RegisterBackupServiceServer(s.grpc, s.backups)
	clusterv1.RegisterClusterServiceServer(s.grpc, s.cluster)
	credentialv1.RegisterCredentialServiceServer(s.grpc, s.credentialService())
	encryptionv1.RegisterEncryptionServiceServer(s.grpc, encryptionservice.Service{Replica: s.replica})
	historyv1.RegisterHistoryServiceServer(s.grpc, s.journal)
	if s.rotation != nil {
		rotationv1.RegisterRotationServiceServer(s.grpc, s.rotation)
	}
	s.registerUndo()
	s.registerRestores()
	s.registerTransfers()
	s.health = health.NewServer()
	s.setHealth(healthv1.HealthCheckResponse_NOT_SERVING)
	s.health.SetServingStatus(clusterv1.ClusterService_ServiceDesc.ServiceName, healthv1.HealthCheckResponse_SERVING)
	healthv1.RegisterHealthServer(s.grpc, s.health)
	s.registerSupport()
	s.registerSeries()
	s.registerLogSearch()
	s.registerViews()
	s.registerEdit()
	s.registerControlPlane()
	s.registerSessions()
	s.registerReflection()
	return guard.CheckServer(s.grpc.Server)
}

// registerReflection serves gRPC reflection, including the Kubernetes messages that the services carry.
func (s *Server) registerReflection() {
	options := reflection.ServerOptions{Services: s.grpc, DescriptorResolver: &descriptors.Resolver{}}
	reflectionv1.RegisterServerReflectionServer(s.grpc, reflection.NewServerV1(options))
	reflectionv1alpha.RegisterServerReflectionServer(s.grpc, reflection.NewServer(options))
}

// withCallTimeout limits the duration of a call. Without a deadline, it would block for as long as there is
// no quorum.
func withCallTimeout(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.CallTimeout)
	defer cancel()
	return handler(ctx, request)
}

func (s *Server) gossipAddress() string {
	_, port, err := net.SplitHostPort(s.config.GossipListen)
	if err != nil {
		return ""
	}
	return net.JoinHostPort(s.config.AdvertiseAddress, port)
}

func (s *Server) members() []cluster.RaftMember {
	var out []cluster.RaftMember
	for _, m := range s.replica.Members() {
		out = append(out, cluster.RaftMember{ID: m.ID, Address: m.Address, Leader: m.Leader, Voter: m.Voter})
	}
	return out
}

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

// addresses returns the REST addresses of the live Raft members, skipping any that are not IP addresses.
func (s *Server) addresses() []netip.AddrPort {
	members := map[netip.Addr]bool{}
	for _, m := range s.replica.Members() {
		if a, err := netip.ParseAddrPort(m.Address); err == nil {
			members[a.Addr()] = true
		}
	}
	var out []netip.AddrPort
	for _, text := range s.cluster.LiveRESTAddresses() {
		// A loopback address would route every node to itself.
		if a, err := netip.ParseAddrPort(text); err == nil && members[a.Addr()] && !a.Addr().IsLoopback() {
			out = append(out, a)
		}
	}
	return out
}
