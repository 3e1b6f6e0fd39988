package healthcheck

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// clientTimeout bounds reads, writes and idle connections.
const clientTimeout = 10 * time.Second

// Config configures a Server.
type Config struct {
	// Network is "tcp4" or "tcp6". Each family has its own Server, because endpoints are counted per family.
	Network string
	// Address is the host to listen on; "" means all addresses.
	Address string
	// Healthy reports whether the node's Service rules are up to date.
	Healthy func() bool
	// Failed is called once for a Service whose port is in use. Each Sync retries the port.
	Failed func(service types.NamespacedName, port uint16, err error)
	Logger *slog.Logger
}

// Server serves the health check node ports.
type Server struct {
	cfg Config

	mu      sync.Mutex
	open    map[types.NamespacedName]*portServer
	failed  map[types.NamespacedName]bool
	closed  bool
	serving sync.WaitGroup
}

// portServer serves one port.
type portServer struct {
	check  Check
	server *http.Server
}

// New returns a Server with no open ports.
func New(cfg Config) *Server {
	cfg.Logger = cfg.Logger.With("component", "health checks")
	return &Server{cfg: cfg, open: map[types.NamespacedName]*portServer{}, failed: map[types.NamespacedName]bool{}}
}

// Run returns when ctx has ended and all ports are closed.
func (s *Server) Run(ctx context.Context) error {
	<-ctx.Done()
	s.mu.Lock()
	s.closed = true
	for _, d := range s.open {
		_ = d.server.Close()
	}
	s.mu.Unlock()
	s.serving.Wait()
	return nil
}

// Sync serves exactly these checks.
func (s *Server) Sync(ctx context.Context, checks map[types.NamespacedName]Check) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	for name, d := range s.open {
		if checks[name].Port != d.check.Port {
			_ = d.server.Close()
			delete(s.open, name)
		}
	}
	for name := range s.failed {
		if _, ok := checks[name]; !ok {
			delete(s.failed, name)
		}
	}
	for name, check := range checks {
		if d := s.open[name]; d != nil {
			d.check = check
			continue
		}
		err := s.listen(ctx, name, check)
		if err != nil && !s.failed[name] {
			s.cfg.Failed(name, check.Port, err)
		}
		s.failed[name] = err != nil
	}
}

// newServer returns a server with tight limits, because the ports are unauthenticated.
func newServer(handler http.Handler, logger *slog.Logger) *http.Server {
	return &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: clientTimeout, ReadTimeout: clientTimeout, WriteTimeout: clientTimeout, IdleTimeout: clientTimeout,
		MaxHeaderBytes: 16 << 10, ErrorLog: slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	}
}

// listen opens the port of a Service.
func (s *Server) listen(ctx context.Context, name types.NamespacedName, check Check) error {
	var config net.ListenConfig
	listener, err := config.Listen(ctx, s.cfg.Network, net.JoinHostPort(s.cfg.Address, strconv.Itoa(int(check.Port))))
	if err != nil {
		return err
	}
	d := &portServer{check: check, server: newServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { s.respond(w, name) }), s.cfg.Logger)}
	s.open[name] = d
	s.serving.Go(func() {
		if err := d.server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			s.cfg.Logger.Error("Service health check server failed", "service", name.String(), "error", err)
		}
	})
	return nil
}

// respond writes the same fields as kube-proxy, and the header with which some load balancers weight nodes.
func (s *Server) respond(w http.ResponseWriter, name types.NamespacedName) {
	s.mu.Lock()
	count := 0
	if d := s.open[name]; d != nil {
		count = d.check.Endpoints
	}
	s.mu.Unlock()
	var body struct {
		Service struct {
			Namespace string `json:"namespace"`
			Name      string `json:"name"`
		} `json:"service"`
		LocalEndpoints      int  `json:"localEndpoints"`
		ServiceProxyHealthy bool `json:"serviceProxyHealthy"`
	}
	body.Service.Namespace, body.Service.Name = name.Namespace, name.Name
	body.LocalEndpoints, body.ServiceProxyHealthy = count, s.cfg.Healthy()
	header := w.Header()
	header.Set("Content-Type", "application/json")
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("X-Load-Balancing-Endpoint-Weight", strconv.Itoa(count))
	if count == 0 || !body.ServiceProxyHealthy {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	text, _ := json.MarshalIndent(&body, "", "\t") // never an error for these fields
	_, _ = w.Write(text)
}
