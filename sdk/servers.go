package sdk

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/jitter"
	"github.com/musterhq/muster/internal/process/wait"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

const (
	// discoveryInterval is how often the client refreshes its server list, in addition to after each
	// failover. Every known server may be replaced while the client runs. A large cluster requests a longer interval.
	discoveryInterval = 10 * time.Second
	discoveryTimeout  = 3 * time.Second
)

// discover keeps the server list up to date until ctx ends or the caller is denied access to the list.
func (c *Client) discover(ctx context.Context, configured []string) {
	tick := time.NewTicker(discoveryInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-c.links.moved:
		}
		response, err := c.listMembers(ctx)
		switch status.Code(err) {
		case codes.OK:
			tick.Reset(max(discoveryInterval, wait.Spread(time.Duration(response.GetRefreshSeconds())*time.Second)))
			if addresses, all := apiAddresses(response); c.links.replace(addresses, all) {
				c.log.Info("server list changed", "servers", addresses)
			}
		case codes.PermissionDenied, codes.Unimplemented:
			return
		default:
			// A configured server may have been dropped because it had not joined yet.
			c.links.replace(configured, false)
		}
	}
}

func (c *Client) listMembers(ctx context.Context) (*clusterv1.ListMembersResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, discoveryTimeout)
	defer cancel()
	return clusterv1.NewClusterServiceClient(c.conn).ListMembers(ctx, &clusterv1.ListMembersRequest{}, grpc.WaitForReady(false))
}

// apiAddresses returns the servers' addresses and whether the list is complete. A server that has just
// started knows the other members before it knows their addresses.
func apiAddresses(response *clusterv1.ListMembersResponse) (addresses []string, all bool) {
	all = true
	for _, m := range response.GetMembers() {
		if a := m.GetApiAddress(); a != "" {
			addresses = append(addresses, a)
		} else {
			all = false
		}
	}
	return addresses, all
}

// replace updates the server list and reports whether it changed. Known servers keep their order and new
// servers are appended. An incomplete list removes no server. A list that has no server in common with the
// known ones is ignored, because the client then reaches the servers at other addresses, such as a load
// balancer's.
func (l *links) replace(addresses []string, all bool) (changed bool) {
	l.mu.Lock()
	stay := slices.DeleteFunc(slices.Clone(l.order), func(a string) bool { return !slices.Contains(addresses, a) })
	added := slices.DeleteFunc(slices.Clone(addresses), func(a string) bool { return slices.Contains(stay, a) })
	if !all && len(stay) > 0 {
		stay = slices.Clone(l.order)
	}
	if len(stay) == 0 || (len(added) == 0 && len(stay) == len(l.order)) {
		l.mu.Unlock()
		return false
	}
	jitter.Shuffle(added)
	l.order = append(stay, added...)
	order := slices.Clone(l.order)
	l.mu.Unlock()
	l.publish(order)
	return true
}
