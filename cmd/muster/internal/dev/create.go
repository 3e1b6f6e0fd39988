package dev

import (
	"fmt"
	"net"
	"path/filepath"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// create creates the network and the identities, and starts all members.
func (c *Cluster) create(p *progress, plan clusternetwork.Plan) error {
	if err := c.createNetwork(); err != nil {
		return err
	}
	var err error
	if c.BalancerPort, err = freePort(); err != nil {
		return err
	}
	if err := c.save(); err != nil {
		return err
	}
	// Creating certificates takes about as long as creating namespaces.
	var group errgroup.Group
	group.Go(func() error { return c.provision(plan) })
	group.Go(func() error {
		for _, m := range c.Members {
			if err := c.attach(m); err != nil {
				return err
			}
		}
		return nil
	})
	if err := group.Wait(); err != nil {
		return err
	}
	p.printf("created network %s and certificates", c.subnet().gateway().Masked())
	return c.startAll(p)
}

func (c *Cluster) startAll(p *progress) error {
	if err := c.link(); err != nil {
		return fmt.Errorf("register cluster: %w", err)
	}
	for _, m := range c.Members {
		if err := c.start(m, ""); err != nil {
			return err
		}
	}
	if err := c.startBalancer(); err != nil {
		return err
	}
	p.printf("started %s and %s", count(len(c.ofRole(Server)), "server"), count(len(c.ofRole(Node)), "node"))
	return c.save()
}

func (c *Cluster) provision(plan clusternetwork.Plan) error {
	shared, err := provision.NewCluster(c.Name)
	if err != nil {
		return err
	}
	shared.Networking = plan
	var servers []string
	for _, m := range c.ofRole(Server) {
		servers = append(servers, m.IP.String())
	}
	for i, m := range c.ofRole(Server) {
		if err := shared.WriteServer(provision.Server{
			DataDir: c.memberDir(m), Name: m.Name, Addresses: []string{m.IP.String()}, Bootstrap: i == 0, Servers: servers,
		}); err != nil {
			return err
		}
	}
	for _, m := range c.ofRole(Node) {
		if err := shared.WriteNode(c.memberDir(m), m.Name, servers); err != nil {
			return err
		}
	}
	return shared.WriteAdmin(c.kubeconfig(), c.Name, c.balancerAddress(), servers)
}

func (c *Cluster) balancerAddress() string {
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(c.BalancerPort))
}

// startBalancer starts the load balancer that kubectl connects to.
func (c *Cluster) startBalancer() error {
	args := []string{"dev", "balancer", "--listen", c.balancerAddress()}
	for _, m := range c.ofRole(Server) {
		args = append(args, "--server", memberaddr.Join(m.IP.String(), memberaddr.RESTPort))
	}
	var err error
	c.Balancer, err = spawn(spec{name: "balancer", cgroup: c.cgroup("balancer"), log: filepath.Join(c.dir, "logs", "balancer.log"), args: args})
	return err
}

func freePort() (int, error) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, fmt.Errorf("find a free port: %w", err)
	}
	defer lis.Close()
	return lis.Addr().(*net.TCPAddr).Port, nil
}
