package ingress

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/events"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/boundary"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/gateway"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/provisioner"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/warnings"
)

// Config configures the ingress controllers.
type Config struct {
	Client *sdk.Client
	Caches *controller.Caches
	// API calls the REST port of an API server as the controller manager; nil is http.DefaultTransport.
	API http.RoundTripper
	// Network has the cluster's CIDRs and DNS domain.
	Network clusternetwork.Plan
	// Disabled stops serving Ingresses and Gateways, and removes the proxies.
	Disabled bool
	// NodePorts allocates node ports for the proxies' Services, which other load balancers need.
	NodePorts bool
	// Metrics and Logger may be nil.
	Metrics prometheus.Registerer
	Logger  *slog.Logger
}

// Controllers are the controllers for Ingresses, Gateway API, ACME certificates and the proxies, together
// with the background tasks that they share.
type Controllers struct {
	all        []controller.Controller
	recorder   *events.Recorder
	reporter   *warnings.Reporter
	secrets    *configstore.Secrets
	configMaps *configstore.ConfigMaps
	boundary   *boundary.Cluster
	gateways   *gateway.Controller
	requesters *acme.Requesters
}

// New creates the controllers. Call it before the caches run.
func New(cfg Config) *Controllers {
	client, caches := cfg.Client, cfg.Caches
	c := &Controllers{
		recorder:   events.New(events.Config{Client: client, Component: warnings.Component, Logger: cfg.Logger}),
		secrets:    configstore.NewSecrets(client, cfg.Logger),
		configMaps: configstore.NewConfigMaps(client, cfg.Logger),
		boundary:   boundary.New(client, caches, cfg.Network),
	}
	c.reporter = warnings.New(client, c.recorder)
	deps := shared{
		Client: client, Caches: caches, Reporter: c.reporter, Secrets: c.secrets, ConfigMaps: c.configMaps,
		Boundary: c.boundary, Disabled: cfg.Disabled,
	}
	routes := newRoutes(deps)
	c.requesters = acme.NewRequesters(caches, routes.Ours)
	c.gateways = gateway.New(gateway.Config{
		Client: client, Caches: caches, Reporter: c.reporter, Secrets: c.secrets, ConfigMaps: c.configMaps,
		Boundary: c.boundary, Listening: c.requesters.SetGateways, Disabled: cfg.Disabled, Logger: cfg.Logger,
	})
	certificates := acme.New(acme.Config{
		Client: client, Caches: caches, Recorder: c.recorder, Reporter: c.reporter, Secrets: c.secrets,
		Requesters: c.requesters, Owner: routes.EffectiveOwner, API: cmp.Or(cfg.API, http.DefaultTransport), Metrics: cfg.Metrics,
		Logger: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
	})
	c.all = append(certificates, c.gateways, routes, newStatus(deps), newClass(deps),
		provisioner.New(client, caches, c.reporter, provisioner.Config{Disabled: cfg.Disabled, NodePorts: cfg.NodePorts}))
	return c
}

// All returns the controllers, for the runner that Lead is given.
func (c *Controllers) All() []controller.Controller { return slices.Clone(c.all) }

// Run writes events and watches Secrets and ConfigMaps until ctx ends. It must run whether or not this instance leads.
func (c *Controllers) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return c.recorder.Run(ctx) })
	g.Go(func() error { return c.secrets.Run(ctx) })
	g.Go(func() error { return c.configMaps.Run(ctx) })
	return g.Wait()
}

// Lead runs the leader-only tasks for one term, alongside run, which must run the controllers. Lead calls
// run itself because some state must be reset before the controllers start and after they stop.
func (c *Controllers) Lead(ctx context.Context, run func(context.Context) error) error {
	c.requesters.AwaitGateways()
	defer c.reporter.Reset()
	defer c.boundary.Reset()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return run(ctx) })
	g.Go(func() error { return c.gateways.Run(ctx) })
	g.Go(func() error { return c.reporter.Run(ctx) })
	g.Go(func() error {
		c.boundary.Run(ctx)
		return nil
	})
	return g.Wait()
}
