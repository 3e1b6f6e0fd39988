package join

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/process/wait"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

const (
	// refreshInterval is how often a member lists the servers. It polls faster after startup and after a
	// change, because a new cluster gets its servers one by one.
	refreshInterval    = 30 * time.Second
	minRefreshInterval = time.Second
	gossipPort         = "7946"
)

// RefreshSeconds returns the least time between a member's polls, such that a cluster's nodes together poll about ten
// times a second, or a hundred times if the cluster waits for them. It is at most a minute.
func RefreshSeconds(nodes int, awaited bool) uint32 {
	perSecond := 10
	if awaited {
		perSecond = 100
	}
	return uint32(min(nodes/perSecond, 60))
}

// Lister is the part of ClusterService that lists the servers.
type Lister interface {
	ListMembers(ctx context.Context, request *clusterv1.ListMembersRequest, options ...grpc.CallOption) (*clusterv1.ListMembersResponse, error)
}

// KeepServers keeps the server addresses in a member's directory up to date until ctx ends, so that the
// member finds its cluster after a restart even if the original servers are gone. It calls changed after each
// change. If the list cannot be written, as on a full disk, it is used anyway and written later.
//
// It returns an error when the cluster's network configuration differs from the member's, because the member
// must restart to use it. That happens when the cluster becomes dual-stack. Members on server machines,
// identified by the address own, restart one at a time.
func KeepServers(ctx context.Context, logger *slog.Logger, dataDir, own string, m Membership, lister Lister, changed func(Membership)) error {
	backoff := wait.Backoff{Initial: minRefreshInterval, Max: refreshInterval}
	for written := true; ; {
		if next, ok := m.refreshed(ctx, lister); ok {
			if next.Networking.OrDefault() != m.Networking.OrDefault() {
				err := errors.Join(errNetworking, next.Save(dataDir))
				if !wait.Sleep(ctx, restartDelay(own, next.APIAddresses)) {
					return nil
				}
				return err
			}
			if next.NoSeccompDefault != m.NoSeccompDefault {
				logger.Info("default seccomp profile changed", "member", m.Name, "enabled", !next.NoSeccompDefault)
			}
			if !slices.Equal(next.APIAddresses, m.APIAddresses) {
				backoff.Reset()
				logger.Info("server list changed", "servers", next.APIAddresses)
			}
			m, written = next, false
			changed(m)
		}
		if !written {
			err := m.Save(dataDir)
			if err != nil {
				logger.Warn("saving the server list failed; retrying", "error", err)
			}
			written = err == nil
		}
		if !wait.Sleep(ctx, backoff.Next()) {
			return nil
		}
	}
}

var errNetworking = errors.New("this member started with pod and Service CIDRs that differ from the cluster's, and has now saved the cluster's: restart it")

// RestartInterval is long enough for every member to notice a change, and for a server to exit and serve again.
const RestartInterval = refreshInterval + 10*time.Second

// restartDelay is how long a member waits for the servers before its own to restart.
func restartDelay(own string, servers []string) time.Duration {
	at := slices.IndexFunc(slices.Sorted(slices.Values(servers)), func(s string) bool {
		host, _, err := net.SplitHostPort(s)
		return err == nil && host == own
	})
	return time.Duration(max(at, 0)) * RestartInterval
}

// refreshed returns the membership with the current servers and settings for nodes, and whether they changed.
func (m Membership) refreshed(ctx context.Context, lister Lister) (Membership, bool) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	response, err := lister.ListMembers(ctx, &clusterv1.ListMembersRequest{})
	if err != nil || response.GetClusterId() != m.ClusterID {
		return m, false
	}
	plan, err := clusternetwork.FromMessage(response.GetNetworking())
	if err == nil && plan != m.Networking.OrDefault() {
		m.Networking = plan
		return m, true
	}
	next, moved := m.withServers(response.GetMembers())
	next.NoSeccompDefault = response.GetNoSeccompDefault()
	// During an upgrade, an older server's silence must not undo what the other servers say.
	if traffic, err := clusternetwork.TrafficFrom(response.GetTraffic()); err == nil && response.GetTraffic() != nil {
		next.Traffic = traffic
	}
	return next, moved || next.NoSeccompDefault != m.NoSeccompDefault || !next.Traffic.Equal(m.Traffic)
}

// withServers returns the membership with the servers' addresses, and whether they changed.
func (m Membership) withServers(members []*clusterv1.Member) (Membership, bool) {
	known := slices.Sorted(slices.Values(m.APIAddresses))
	var api, gossip []string
	for _, member := range members {
		if _, _, err := net.SplitHostPort(member.GetApiAddress()); err != nil {
			// The server has not announced its address yet, and may be one of the known ones.
			api = append(api, known...)
			continue
		}
		api = append(api, member.GetApiAddress())
	}
	slices.Sort(api)
	api = slices.Compact(api)
	if len(api) == 0 || slices.Equal(api, known) {
		return m, false
	}
	for _, address := range api {
		if host, _, err := net.SplitHostPort(address); err == nil {
			gossip = append(gossip, net.JoinHostPort(host, gossipPort))
		}
	}
	m.APIAddresses, m.GossipAddresses = api, gossip
	return m, true
}
