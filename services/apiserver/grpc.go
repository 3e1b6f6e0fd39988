package apiserver

import (
	"context"
	"crypto/tls"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	reflectionv1alpha "google.golang.org/grpc/reflection/grpc_reflection_v1alpha"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/transport/serve"
	"github.com/musterhq/muster/internal/transport/tunnel"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	encryptionv1 "github.com/musterhq/muster/proto/muster/encryption/v1"
	leasev1 "github.com/musterhq/muster/proto/muster/lease/v1"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	"github.com/musterhq/muster/sdk/exchange"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/descriptors"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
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

// clientKeepalive is cheap with thousands of clients, and outlasts the backlog after a stall of this server.
var clientKeepalive = keepalive.ServerParameters{Time: time.Minute, Timeout: 20 * time.Second}

func (s *Server) wireGRPC() error {
	guard := access.NewGuard(func(ctx context.Context) (access.User, error) {
		user, err := s.authn.AuthenticateRPC(ctx)
		return user, rpc.Refused(err)
	})
	guard.IsClusterAdmin = s.authorizer.IsClusterAdmin
	guard.Declare([]accessv1.Role{accessv1.Role_ROLE_ANONYMOUS}, healthMethods...)
	guard.Declare(allRoles, reflectionMethods...)
	tlsConfig := s.config.KeyPair.ServerTLS(tls.VerifyClientCertIfGiven, "h2", tunnel.ALPN)
	serve.PaceHandshakes(tlsConfig, tunnel.ALPN)
	s.rpc = rpc.New(s.objects, s.gate, s.logger)
	s.rpc.SetAuditLog(s.audit)
	s.rpc.SetAggregator(s.aggregator)
	s.rpc.SetNetwork(s.config.Networking)
	unary := []grpc.UnaryServerInterceptor{withCallTimeout, s.auditMethods, s.rpc.AuditInterceptor, s.rpc.FairnessInterceptor}
	stream := []grpc.StreamServerInterceptor{s.authn.Stream}
	// Tunnels are among the callers, so revocation and CA rotation close them too.
	callers := s.callers.Credentials(serve.HandedOver(credentials.NewTLS(tlsConfig), s.config.KeyPair.Verify))
	server := serve.NewGRPCServer(s.logger, s.tunnels.Credentials(callers), guard, grpc.KeepaliveParams(clientKeepalive),
		grpc.ChainUnaryInterceptor(s.readers.Unary), grpc.ChainUnaryInterceptor(unary...),
		grpc.ChainStreamInterceptor(stream...), grpc.ChainStreamInterceptor(s.readers.Watch),
		grpc.ForceServerCodecV2(s.readers.Codec(rpc.Limited(exchange.Codec()))))
	s.grpc = s.newRPCServer(server, guard, unary, stream)
	apiv1.RegisterObjectServiceServer(s.grpc, s.rpc)
	s.readers.Charge(apiv1.ObjectService_Watch_FullMethodName)
	s.readers.Charge(apiv1.ObjectService_Exchange_FullMethodName)
	clusterv1.RegisterClusterServiceServer(s.grpc, s.cluster)
	leasev1.RegisterLeaseServiceServer(s.grpc, s.heartbeats)
	credentialv1.RegisterCredentialServiceServer(s.grpc, s.credentialService())
	encryptionv1.RegisterEncryptionServiceServer(s.grpc, encryptionservice.Service{Replica: s.replica})
	if s.rotation != nil {
		rotationv1.RegisterRotationServiceServer(s.grpc, s.rotation)
	}
	s.health = health.NewServer()
	s.setHealth(healthv1.HealthCheckResponse_NOT_SERVING)
	s.health.SetServingStatus(clusterv1.ClusterService_ServiceDesc.ServiceName, healthv1.HealthCheckResponse_SERVING)
	healthv1.RegisterHealthServer(s.grpc, s.health)
	s.registerSupport()
	s.registerFeatures()
	s.registerReflection()
	return guard.CheckServer(s.grpc.Server)
}

// registerReflection serves gRPC reflection, including the Kubernetes messages that the services carry.
func (s *Server) registerReflection() {
	options := reflection.ServerOptions{Services: s.grpc, DescriptorResolver: &descriptors.Resolver{}}
	reflectionv1.RegisterServerReflectionServer(s.grpc, reflection.NewServerV1(options))
	reflectionv1alpha.RegisterServerReflectionServer(s.grpc, reflection.NewServer(options))
}

// longCallTimeout limits a call that copies or reads the data of volumes.
const longCallTimeout = 2 * time.Hour

// withCallTimeout limits the duration of a call. Without a deadline, it would block for as long as there is
// no quorum. A caller that works with volumes or backups can choose a longer deadline.
func withCallTimeout(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	timeout := rpc.CallTimeout
	if _, hasDeadline := ctx.Deadline(); hasDeadline && handlesData(info.FullMethod) {
		timeout = longCallTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return handler(ctx, request)
}

func handlesData(method string) bool {
	api, _, _ := strings.Cut(strings.TrimPrefix(method, "/muster."), ".")
	return slices.Contains([]string{"backup", "recovery", "trash", "volume"}, api)
}
