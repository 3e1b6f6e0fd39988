package apiserver

import (
	"context"
	"net"
	"net/http"
	"strings"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/model/ports"
	"github.com/musterhq/muster/internal/process/badflag"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/security/access"
	editv1 "github.com/musterhq/muster/proto/muster/edit/v1"
	sessionv1 "github.com/musterhq/muster/proto/muster/session/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard/jsonrpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard/login"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard/streams"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard/users"
	"github.com/musterhq/muster/services/apiserver/internal/features/edit"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/undo"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/controlplane"
)

// rpcServer registers services for both gRPC and JSON.
type rpcServer struct {
	*grpc.Server
	json *jsonrpc.Handler
}

// RegisterService implements grpc.ServiceRegistrar.
func (r rpcServer) RegisterService(desc *grpc.ServiceDesc, service any) {
	r.Server.RegisterService(desc, service)
	r.json.RegisterService(desc, service)
}

// newRPCServer serves some methods of a gRPC server as JSON too, behind the same guard and interceptors.
func (s *Server) newRPCServer(
	server *grpc.Server, guard *access.Guard, unary []grpc.UnaryServerInterceptor, stream []grpc.StreamServerInterceptor,
) rpcServer {
	admit := []grpc.StreamServerInterceptor{panics.Stream(s.logger), guard.Stream()}
	config := jsonrpc.Config{Verify: s.config.KeyPair.Verify, Admit: admit, Accounts: s.charges, Unary: unary, Stream: stream}
	return rpcServer{server, jsonrpc.New(config)}
}

// isRPCStream reports whether a path is a streaming JSON method, a download or the multiplexed streams.
func isRPCStream(path string) bool {
	return path == streams.Path || jsonrpc.IsStream(path) || strings.HasPrefix(path, jsonrpc.DownloadPrefix)
}

// withRPC adds the JSON methods and the multiplexed streams to the REST API. The methods bypass the REST
// handler, because they are authenticated and audited as gRPC calls.
func (s *Server) withRPC(rest http.Handler) http.Handler {
	sockets := streams.Handler{Verify: func(ctx context.Context, token string) error {
		_, _, err := s.authn.Review(ctx, token, nil)
		return err
	}}
	sockets.API = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, jsonrpc.Prefix):
			s.grpc.json.ServeHTTP(w, r)
		case r.URL.Path == streams.Path:
			sockets.ServeHTTP(w, r)
		default:
			rest.ServeHTTP(w, r)
		}
	})
	return sockets.API
}

func (c Config) checkDashboard() error {
	port := int32(c.DashboardPort)
	owner := ports.Owner(corev1.ProtocolTCP, port)
	switch host := c.DashboardHost; {
	case owner != "":
		return badflag.Errorf("dashboard-port", "--dashboard-port %d is reserved for %s: choose another port", port, owner)
	case port >= ports.NodePortFirst && port <= ports.NodePortLast:
		return badflag.Errorf("dashboard-port", "--dashboard-port %d is in the NodePort range: choose another port", port)
	case host == "":
	case len(validation.IsDNS1123Subdomain(host)) > 0 || net.ParseIP(host) != nil:
		return badflag.Errorf("dashboard-host", "--dashboard-host %q is not a DNS name in lower case, such as muster.example.com", host)
	case c.DashboardIssuer == "":
		return badflag.Errorf("dashboard-host", "--dashboard-host needs an ACME issuer in --dashboard-issuer")
	}
	return nil
}

// registerDashboard registers the services that were built for the dashboard.
func (s *Server) registerDashboard() {
	editv1.RegisterEditServiceServer(s.grpc, edit.New(s.objects, s.rpc, undo.New(s.features.journal, s.objects, s.features.trash, s.features.kept)))
	sessionv1.RegisterSessionServiceServer(s.grpc, login.New(login.Config{
		Authenticator: s.authn, Tokens: s.tokens, Issuers: s.issuers, URLs: s.dashboardURLs, Started: s.features.dashboard.opened,
		Logger: s.config.Logger,
	}))
	sessionv1.RegisterUserServiceServer(s.grpc, users.New(users.Config{
		Replica: s.replica, Tokens: s.tokens, Authorizer: s.authorizer, API: s.rpc, Logger: s.config.Logger,
	}))
	viewv1.RegisterControlPlaneServiceServer(s.grpc, s.controlPlane())
	viewv1.RegisterViewServiceServer(s.grpc, s.features.views)
}

func (s *Server) controlPlane() *controlplane.Service {
	return &controlplane.Service{
		Name: s.config.Name, KeyPair: s.config.KeyPair, Store: s.replica.Store(), Authorizer: s.authorizer,
		Cluster: s.cluster, Backups: s.features.backups, Dial: s.config.Dial,
	}
}
