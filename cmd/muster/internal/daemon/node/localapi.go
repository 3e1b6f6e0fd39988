package node

import (
	"context"
	"net"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/localapi"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/process/wait"
)

// listenRetryInterval is the wait before retrying a port that is in use.
const listenRetryInterval = 10 * time.Second

// serveLocalAPI forwards a loopback port to a healthy API server until ctx ends, so that kubectl survives a
// server failure. If the port is in use, the agent runs without it.
func (n *node) serveLocalAPI(ctx context.Context) error {
	servers := localapi.New(n.config.Logger, func() []string { return restAddresses(n.member.Load()) })
	for warned := false; ; {
		lis, err := (&net.ListenConfig{}).Listen(ctx, "tcp", memberaddr.Join("127.0.0.1", memberaddr.LocalPort))
		if err == nil {
			warned = false
			err = servers.Run(ctx, lis)
		}
		if ctx.Err() != nil {
			return nil
		}
		if !warned {
			n.config.Logger.Warn("local API port is unavailable; `muster doctor` shows which process uses it", "server", memberaddr.LocalServer, "error", err)
			warned = true
		}
		if !wait.Sleep(ctx, listenRetryInterval) {
			return nil
		}
	}
}

// restAddresses returns the Kubernetes API addresses of the current servers.
func restAddresses(m *join.Membership) []string {
	var out []string
	for _, address := range m.APIAddresses {
		if host, _, err := net.SplitHostPort(address); err == nil {
			out = append(out, memberaddr.Join(host, memberaddr.RESTPort))
		}
	}
	return out
}
