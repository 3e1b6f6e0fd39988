package dev

import (
	"errors"
	"fmt"
	"os"

	"github.com/vishvananda/netlink"
)

// restart starts an existing cluster that has no running processes: it was stopped, the host rebooted, or all
// members were killed. Members keep their data and addresses.
func restart(name, dir string, p *progress) (*Cluster, error) {
	c, unlock, err := Open(name, dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := c.checkName(name); err != nil {
		return nil, err
	}
	if _, err := os.Stat(c.kubeconfig()); err != nil { // the last file created
		return nil, fmt.Errorf("cluster %s was not fully created: `%s` removes it", name, commandFor("down", name, dir))
	}
	p.printf("restarting stopped cluster %s with its data", name)
	if err := c.restart(p); err != nil {
		return nil, c.notStarted(err)
	}
	return c, nil
}

func (c *Cluster) restart(p *progress) error {
	if err := c.restoreNetwork(); err != nil {
		return err
	}
	// Pods and the balancer may still run.
	if err := c.stop(); err != nil {
		return err
	}
	for _, m := range c.Members {
		if err := c.attach(m); err != nil {
			return err
		}
	}
	return c.startAll(p)
}

// restoreNetwork recreates the cluster's bridge in its original subnet.
func (c *Cluster) restoreNetwork() error {
	_, err := netlink.LinkByName(c.subnet().bridge())
	if err == nil || !errors.As(err, &netlink.LinkNotFoundError{}) {
		return err
	}
	used, err := usedSubnets()
	if err != nil {
		return err
	}
	if used[c.Index] {
		return fmt.Errorf("its subnet %s is in use: remove the interface or route that uses it", c.subnet().gateway().Masked())
	}
	bridge := &netlink.Bridge{Name: c.subnet().bridge()}
	if err := netlink.LinkAdd(bridge); err != nil {
		return fmt.Errorf("create bridge %s: %w", c.subnet().bridge(), err)
	}
	return c.setUpBridge(bridge)
}
