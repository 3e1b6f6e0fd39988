package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/distro"
	membership "github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// Options of a new cluster.
type Options struct {
	Name, Dir      string
	Servers, Nodes int
	// ResolvConf is a file that the nodes use instead of the host's /etc/resolv.conf.
	ResolvConf string
	// Networking is the requested configuration. A new cluster gets it; an existing cluster must match it.
	Networking clusternetwork.Choice
	// Pool gives a new cluster a load balancer address pool.
	Pool bool
	// Disable lists the components that a new cluster's servers disable.
	Disable []string
	// ServerFlags and AgentFlags are added to the command lines of a new cluster's servers and agents.
	ServerFlags, AgentFlags []string
	// Timeout until the cluster must be ready.
	Timeout time.Duration
	// Out receives progress messages.
	Out io.Writer
}

func (o Options) check() error {
	switch {
	case o.Servers < 1 || o.Servers > 9 || o.Servers%2 == 0:
		return fmt.Errorf("%d servers: choose 1, 3, 5, 7 or 9, because an even number adds no fault tolerance", o.Servers)
	case o.Nodes < 0 || o.Nodes > 99:
		return fmt.Errorf("%d nodes: choose 0 to 99", o.Nodes)
	case os.Geteuid() != 0:
		return errors.New("a cluster with network namespaces and containers needs root: run it with sudo")
	}
	for _, program := range []string{"containerd", "runc"} {
		if _, err := exec.LookPath(program); err != nil && o.Nodes > 0 {
			return fmt.Errorf("%s is missing: install containerd and runc (%s)", program, distro.This().InstallContainerd())
		}
	}
	return nil
}

// Up creates or restarts a cluster, and returns when it is ready.
func Up(ctx context.Context, o Options) error {
	if err := o.check(); err != nil {
		return err
	}
	dir, err := DirOf(o.Name, o.Dir)
	if err != nil {
		return err
	}
	p := &progress{out: o.Out, start: time.Now()}
	c, err := o.prepare(dir, p)
	if err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	if err := c.waitReady(waiting, p); err != nil {
		return c.notReady(ctx, err)
	}
	p.printf("cluster %s is ready", o.Name)
	c.printNextSteps(o.Out)
	return nil
}

// prepare starts a new cluster, or restarts a stopped one.
func (o Options) prepare(dir string, p *progress) (*Cluster, error) {
	there := runningDir(o.Name)
	if _, err := os.Stat(filepath.Join(dir, stateFile)); err == nil {
		if there == "" {
			if err := o.unchanged(dir); err != nil {
				return nil, err
			}
			return restart(o.Name, dir, p)
		}
		there = dir
	}
	if there != "" {
		return nil, fmt.Errorf("cluster %s already exists in %s: `%s` shows it, `%s` removes it",
			o.Name, there, commandFor("status", o.Name, there), commandFor("down", o.Name, there))
	}
	plan, err := o.Networking.Plan()
	if err == nil {
		err = plan.CheckMachine([]clusternetwork.Network{{Prefix: subnets, Device: memberDevice}, {Prefix: subnets6, Device: memberDevice}})
	}
	if err != nil {
		return nil, err
	}
	if err := checkNoLeftovers(o.Name, dir); err != nil {
		return nil, err
	}
	if err := checkEmpty(dir); err != nil {
		return nil, fmt.Errorf("create cluster: %w", err)
	}
	if err := os.MkdirAll(dir, 0o711); err != nil {
		return nil, fmt.Errorf("create cluster: %w", err)
	}
	if err := checkDiskSpace(dir); err != nil {
		return nil, fmt.Errorf("create cluster: %w", err)
	}
	unlock, err := lock(dir)
	if err != nil {
		return nil, err
	}
	defer unlock() // other commands may inspect the cluster while it becomes ready
	c := newCluster(o.Name, dir, o.Servers, o.Nodes)
	c.IPv6 = plan.IsIPv6()
	c.Pool, c.Disable, c.ServerFlags, c.AgentFlags = o.Pool, o.Disable, o.ServerFlags, o.AgentFlags
	if err := c.copyResolvConf(o.ResolvConf); err != nil {
		return nil, fmt.Errorf("create cluster: %w", err)
	}
	if err := c.create(p, plan); err != nil {
		return nil, c.notStarted(err)
	}
	return c, nil
}

// unchanged returns an error if an existing cluster's network configuration differs from the options.
func (o Options) unchanged(dir string) error {
	c, err := load(dir)
	if err != nil {
		return err
	}
	if o.Pool && !c.Pool {
		return fmt.Errorf("cluster %s was created without --pool: `%s` removes it, or omit the flag", c.Name, commandFor("down", c.Name, dir))
	}
	m, err := membership.LoadMembership(c.memberDir(c.ofRole(Server)[0]))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // creation was incomplete, which restart reports
	}
	if err != nil {
		return err
	}
	return o.Networking.Check(m.Networking)
}

func (c *Cluster) notStarted(err error) error {
	return fmt.Errorf("start cluster %s (`%s` cleans up): %w", c.Name, commandFor("down", c.Name, c.dir), err)
}

// notReady explains why Up returns before the cluster is ready. Started processes keep running.
func (c *Cluster) notReady(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("interrupted: cluster %s is still starting; `%s` shows it, `%s` removes it",
			c.Name, commandFor("status", c.Name, c.dir), commandFor("down", c.Name, c.dir))
	}
	return fmt.Errorf("cluster %s is not ready (logs are in %s; `%s` removes it): %w",
		c.Name, filepath.Join(c.dir, logsDir), commandFor("down", c.Name, c.dir), err)
}
