package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/process/wait"
)

// startTimeout is how long a start is monitored. A process that is still starting then, such as a server that
// replays a long Raft log, keeps running.
const startTimeout = 10 * time.Second

// awaitStart waits until a member's processes, or the named one, respond. If one exits, it returns that
// process's error. If none has responded or exited in time, it prints a warning. It does not wait for the rest of the cluster.
func (c *Cluster) awaitStart(ctx context.Context, m *Member, process string, warnings io.Writer) error {
	if c.subnet().isCut(m) {
		return nil // it is unreachable
	}
	if m.isPaused(process) {
		_, _ = fmt.Fprintf(warnings, "Warning: %[1]s is paused. To resume it, run `%[2]s %[1]s`.\n",
			path.Join(m.Name, process), commandFor("resume", c.Name, c.dir))
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		responds := c.responds(ctx, m, process)
		if err := c.exitError(m, process); err != nil {
			return err
		}
		if responds {
			return nil
		}
		if ctx.Err() != nil {
			_, _ = fmt.Fprintf(warnings, "Warning: %s has started, but does not respond yet. Check it with `%s`. The logs are in %s.\n",
				path.Join(m.Name, process), commandFor("status", c.Name, c.dir), filepath.Join(c.dir, "logs"))
			return nil
		}
		wait.Sleep(ctx, pollInterval)
	}
}

// isPaused reports whether one of the member's processes, or the named one, is paused.
func (m *Member) isPaused(only string) bool {
	return slices.ContainsFunc(m.Processes, func(p Process) bool { return (only == "" || only == p.Name) && p.state() == "paused" })
}

// responds reports whether the member's process is serving.
func (c *Cluster) responds(ctx context.Context, m *Member, process string) bool {
	switch {
	case process == containerdProcess:
		return accepts(ctx, "unix", c.containerdSocket(m))
	case m.Role == Node:
		// The load balancer may have started with the node.
		return accepts(ctx, "tcp", memberaddr.Join(m.IP.String(), nodelink.AgentPort)) && accepts(ctx, "tcp", c.balancerAddress())
	}
	// kubectl uses the load balancer, which rejects connections until a health check has found a live server.
	return c.isLive(ctx, memberaddr.Join(m.IP.String(), memberaddr.RESTPort)) && c.isLive(ctx, c.balancerAddress())
}

// isLive reports whether the Kubernetes API responds at an address.
func (c *Cluster) isLive(ctx context.Context, address string) bool {
	a, err := c.newAPI(address)
	if err != nil {
		return false
	}
	defer a.client.CloseIdleConnections()
	return a.get(ctx, "/livez", nil) == nil
}

func accepts(ctx context.Context, network, address string) bool {
	dialer := net.Dialer{Timeout: time.Second}
	conn, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}

// exitError returns the error of a started process that has exited.
func (c *Cluster) exitError(m *Member, only string) error {
	if err := c.balancerError(); err != nil {
		return err
	}
	for _, process := range m.Processes {
		if (only == "" || only == process.Name) && process.state() == "dead" {
			log := filepath.Join(c.dir, "logs", m.Name+"-"+process.Name+".log")
			return fmt.Errorf("%s of %s exited (its log is %s):\n%w", process.Name, m.Name, log, errors.New(lastError(log)))
		}
	}
	return nil
}

// lastError returns the error with which a muster process exited, or else the end of its log.
func lastError(log string) string {
	text := tail(log)
	if i := strings.LastIndex(text, "\nmuster: "); i >= 0 {
		return text[i+1:]
	}
	return text
}
