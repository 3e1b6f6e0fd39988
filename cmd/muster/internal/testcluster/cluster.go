// Package testcluster runs a temporary control plane for tests: in one process, in memory, on loopback and without
// privileges. It also stands in for the kube-apiserver and etcd that controller-runtime's envtest starts.
package testcluster

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/election"
	"github.com/musterhq/muster/services/apiserver"
	"github.com/musterhq/muster/services/controllermanager"
	"github.com/musterhq/muster/services/controllermanager/customresourcedefinition"
	"github.com/musterhq/muster/services/scheduler"
)

const (
	// name is the name of the cluster, its server and its kubeconfig context.
	name     = "muster-test"
	loopback = "127.0.0.1"
)

// Options select what runs alongside the API server.
type Options struct {
	// Controllers has the format of controllermanager.Config.Controllers, but nil selects none.
	Controllers []string
	Scheduler   bool
	// Nodes is the number of simulated nodes, up to MaxNodes.
	Nodes int
	// CompleteJobs makes the pods of Jobs and Helm hooks succeed on simulated nodes.
	CompleteJobs bool
	// LoadBalancers gives Services of type LoadBalancer an address, if there are simulated nodes.
	LoadBalancers bool
	// History enables the change history, which is kept in the temporary directory.
	History apiserver.HistoryConfig
	Logger  *slog.Logger
}

// selection always includes the finalizer of CRDs, which is a part of kube-apiserver.
func (o Options) selection() []string {
	return append(slices.Clip(o.Controllers), "customresourcedefinition")
}

func (o Options) runs(controller string) bool {
	return controllermanager.Selects(o.selection(), controller)
}

// cluster is a running test cluster. It has nothing to save, so nothing waits for its components to stop: they end with the process.
type cluster struct {
	Options
	// server may have settings before start, which adds the rest.
	server apiserver.Config
	// clientCAs sign the certificates of additional users.
	clientCAs pki.Bundle
	// authentication, if not nil, is the content of the server's AuthenticationFile.
	authentication []byte
	// shared lets the scheduler and the controllers keep one copy of each pod.
	shared sdk.Shared
	// fail ends the cluster's context with the error of a component.
	fail context.CancelCauseFunc
}

// start returns when the cluster is ready.
func (c *cluster) start(ctx context.Context) error {
	ready := make(chan struct{})
	c.server.TestCluster.Ready = ready
	c.server.ProjectWorker = projectWorker()
	if err := c.configure(); err != nil {
		return err
	}
	server, err := apiserver.New(c.server)
	if err != nil {
		return err
	}
	c.run(ctx, server.Run)
	if err := server.WaitReady(ctx); err != nil {
		return err
	}
	if err := errors.Join(c.startNodes(ctx), c.startControllers(ctx), c.startScheduler(ctx)); err != nil {
		return err
	}
	close(ready)
	return nil
}

func (c *cluster) run(ctx context.Context, component func(context.Context) error) {
	go func() { c.fail(component(context.WithoutCancel(ctx))) }()
}

func (c *cluster) configure() (err error) {
	s := &c.server
	s.Name, s.ClusterID, s.AdvertiseAddress, s.Logger, s.Dial = name, name, loopback, c.Logger, dialNode
	s.Bootstrap, s.InMemory, s.Networking = true, true, s.Networking.OrDefault()
	s.NoLocalStorage = c.Nodes == 0 || !c.runs("persistentvolumeclaim")
	s.History = c.History
	s.TestCluster.NoDNS, s.TestCluster.EmptyNamespaces, s.TestCluster.DeletionPause = true, !c.runs("namespace"), 5*time.Millisecond
	for _, listener := range []*net.Listener{&s.RESTListener, &s.GRPCListener, &s.RaftListener} {
		if *listener == nil {
			if *listener, err = net.Listen("tcp", loopback+":0"); err != nil {
				return err
			}
		}
	}
	if c.authentication != nil {
		s.AuthenticationFile = filepath.Join(s.DataDir, "oidc-flags.json")
		if err := os.WriteFile(s.AuthenticationFile, c.authentication, 0o600); err != nil {
			return err
		}
	}
	if s.ServiceAccountKeyPEM == nil {
		if s.ServiceAccountKeyPEM, err = pki.NewKey(); err != nil {
			return err
		}
	}
	if s.Authority, err = pki.NewCA(name); err != nil {
		return err
	}
	if s.KeyPair, err = s.Authority.IssuePair(pki.ServerIdentity(name), pki.ServerAddresses(), pki.CertificateLife); err != nil {
		return err
	}
	return s.KeyPair.Trust(s.Authority.Bundle().With(c.clientCAs))
}

// dialNode keeps the cluster from connecting to the addresses of Nodes, which tests make up.
func dialNode(context.Context, string) (net.Conn, error) {
	return nil, errors.New("the nodes of a test cluster are simulated, and run no containers")
}

func (c *cluster) access(id pki.Identity) (kubeconfig.Access, error) {
	pair, err := c.server.Authority.IssuePair(id, nil, pki.CertificateLife)
	return kubeconfig.Access{
		Cluster: name, KeyPair: pair, Server: "https://" + c.server.RESTListener.Addr().String(), GRPC: []string{c.server.GRPCListener.Addr().String()},
	}, err
}

func (c *cluster) dial(id pki.Identity, userAgent string, shared *sdk.Shared) (*sdk.Client, error) {
	access, err := c.access(id)
	if err != nil {
		return nil, err
	}
	config := access.Client()
	config.UserAgent = userAgent
	config.Shared = shared
	return sdk.Dial(config)
}

// Alone implements election.Peers, so that a starved process does not lose its Leases.
func (*cluster) Alone() bool { return true }

func (c *cluster) startControllers(ctx context.Context) error {
	client, err := c.dial(pki.Identity{User: pki.UserControllerManager}, "muster-controller-manager", &c.shared)
	if err != nil {
		return err
	}
	if len(c.Controllers) == 0 { // The controller manager would cache most kinds, and hold a Lease.
		caches := controller.NewCaches(controller.CachesConfig{Client: client, Logger: c.Logger})
		return c.runControllers(ctx, caches, customresourcedefinition.New(client, caches, func() {}))
	}
	network := c.server.Networking
	manager, err := controllermanager.New(controllermanager.Config{
		Client: client, Identity: name, Peers: c, Controllers: c.selection(), RootCA: c.server.KeyPair.CAPEM(), ProbeDial: dialNode, Logger: c.Logger,
		PodCIDR: network.PodCIDR, NodeMaskSize: network.NodeMaskSize, SecondPart: network.SecondPart,
		Disable: []string{settings.Ingress, settings.LoadBalancer},
	})
	if err == nil {
		c.run(ctx, manager.Run)
	}
	return err
}

func (c *cluster) runControllers(ctx context.Context, caches *controller.Caches, controllers ...controller.Controller) error {
	runner, err := controller.NewRunner(controller.RunnerConfig{Controllers: controllers, Caches: caches, Logger: c.Logger})
	if err == nil {
		c.run(ctx, caches.Run)
		c.run(ctx, runner.Run)
	}
	return err
}

func (c *cluster) startScheduler(ctx context.Context) error {
	if !c.Scheduler {
		return nil
	}
	client, err := c.dial(pki.Identity{User: pki.UserScheduler}, "muster-scheduler", &c.shared)
	if err != nil {
		return err
	}
	s, err := scheduler.New(scheduler.Config{Client: client, Identity: name, Election: election.Config{Peers: c}, Logger: c.Logger})
	if err == nil {
		c.run(ctx, s.Run)
	}
	return err
}
