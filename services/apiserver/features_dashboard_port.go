package apiserver

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"iter"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/serve"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/bootstrap"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// dashboardRetry is how often the server tries a port from the settings that is in use.
const dashboardRetry = 10 * time.Second

// dashboardState records where this server serves the dashboard.
type dashboardState struct {
	opened  chan struct{}                   // closed after the first attempt to listen
	serving atomic.Pointer[dashboardServer] // nil without a dashboard
	servers sync.WaitGroup
}

// dashboardServer is the dashboard on one port.
type dashboardServer struct {
	port    uint16
	address string
	stop    func()
}

// port returns the port that the dashboard listens on, or 0.
func (d *dashboardState) port() admission.DashboardPort {
	if serving := d.serving.Load(); serving != nil {
		return admission.DashboardPort(serving.port)
	}
	return 0
}

// withDashboard returns the configuration with the dashboard's settings.
func (c Config) withDashboard(set settings.Overrides) Config {
	c.DashboardPort = settings.Or(set.DashboardPort, c.DashboardPort)
	c.DashboardHost = settings.Or(set.DashboardHost, c.DashboardHost)
	c.DashboardIssuer = settings.Or(set.DashboardIssuer, c.DashboardIssuer)
	return c
}

// publishedDashboard returns how the leader publishes the dashboard. The Ingress follows the port only once the leader has moved.
func (s *Server) publishedDashboard() bootstrap.Dashboard {
	config := s.config.withDashboard(s.config.Settings.Get())
	port := cmp.Or(uint16(s.features.dashboard.port()), config.DashboardPort, PortDashboard)
	return bootstrap.Dashboard{Host: config.DashboardHost, Issuer: config.DashboardIssuer, Port: port}
}

// serveDashboard serves the dashboard on the configured port until ctx ends. While a new port is in use, the dashboard stays
// on the previous port.
func (s *Server) serveDashboard(ctx context.Context) error {
	d := &s.features.dashboard
	defer d.servers.Wait()
	markOpened := sync.OnceFunc(func() { close(d.opened) })
	defer markOpened()
	if lis := s.config.DashboardListener; lis != nil {
		s.startDashboard(ctx, lis, s.config.DashboardPort)
		markOpened()
		return nil
	}
	running := wait.For(ctx, s.features.settings.Loaded(), wait.Forever)
	for logged := ""; running; {
		changed := s.config.Settings.Changed()
		set := s.config.Settings.Get()
		err := s.moveDashboard(ctx, settings.Or(set.DashboardPort, s.config.DashboardPort))
		logged = s.logDashboardFailure(err, logged)
		markOpened()
		// A program that had the flag's port before the server started keeps the port, which is no problem.
		if set.DashboardPort == nil && d.port() == 0 {
			err = nil
		}
		s.config.Settings.Fail("dashboard-port", err)
		retry := wait.Forever
		if err != nil {
			retry = dashboardRetry
		}
		running = wait.For(ctx, changed, retry)
	}
	return nil
}

// logDashboardFailure logs an error unless its text equals logged, and returns the text.
func (s *Server) logDashboardFailure(err error, logged string) string {
	if err == nil {
		return ""
	}
	if err.Error() != logged {
		s.logger.Error("dashboard could not listen on its port; choose another port with `muster settings set dashboard-port=PORT`",
			"server", s.config.Name, "error", err)
	}
	return err.Error()
}

// moveDashboard listens on a port, and then leaves the previous port. Port 0 disables the dashboard.
func (s *Server) moveDashboard(ctx context.Context, port uint16) error {
	d := &s.features.dashboard
	if d.port() == admission.DashboardPort(port) {
		return nil
	}
	previous := d.serving.Load()
	if port == 0 {
		d.serving.Store(nil)
	} else {
		lis, err := s.listenDashboard(port)
		if err != nil {
			return err
		}
		s.startDashboard(ctx, lis, port)
	}
	if previous != nil {
		previous.stop()
	}
	return nil
}

// listenDashboard opens a port. A workload may have used the port before the dashboard, and keeps the port.
func (s *Server) listenDashboard(port uint16) (net.Listener, error) {
	view := s.replica.Store().View()
	holder := admission.DashboardPort(port).Holder(s.objects.Kinds(), func(resource string) iter.Seq[admission.Found] {
		return func(yield func(admission.Found) bool) {
			var value []byte // Holder does not retain it.
			view.List(resource, "")(func(e *state.Entry) bool {
				value = e.AppendValue(value[:0])
				return yield(admission.Found{Value: value})
			})
		}
	})
	if holder != "" {
		return nil, fmt.Errorf("%s uses port %d", holder, port)
	}
	return net.Listen("tcp", fmt.Sprintf(":%d", port))
}

func (s *Server) startDashboard(ctx context.Context, lis net.Listener, port uint16) {
	d := &s.features.dashboard
	server := newHTTPServer(dashboard.New(dashboard.Assets(), s.api), s.logger)
	server.TLSConfig = s.config.KeyPair.ServerTLS(tls.NoClientCert, "h2", "http/1.1")
	enableDraining(server)
	ctx, stop := context.WithCancel(ctx)
	serving := &dashboardServer{port: port, address: s.config.advertised(lis), stop: stop}
	d.serving.Store(serving)
	d.servers.Go(func() {
		defer stop()
		if err := serve.HTTP(ctx, s.logger, lis, server); err != nil {
			d.serving.CompareAndSwap(serving, nil)
			s.logger.Error("dashboard stopped serving; restart the server", "address", lis.Addr().String(), "error", err)
		}
	})
}

// dashboardURLs returns the addresses of the dashboard, best first.
func (s *Server) dashboardURLs() (urls []string) {
	if host := settings.Or(s.config.Settings.Get().DashboardHost, s.config.DashboardHost); host != "" {
		urls = append(urls, "https://"+host)
	}
	if serving := s.features.dashboard.serving.Load(); serving != nil {
		urls = append(urls, "https://"+serving.address)
	}
	return urls
}
