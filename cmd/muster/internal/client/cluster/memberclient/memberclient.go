// Package memberclient implements the client side of `muster member`: it lists, promotes, removes and replaces
// servers.
package memberclient

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/membership/quorum"
	"github.com/musterhq/muster/internal/process/wait"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// Client changes the cluster's membership.
type Client struct {
	clusterv1.ClusterServiceClient
	// ServerURL is the Kubernetes API address in the kubeconfig.
	ServerURL string
}

// PlanRemoval returns the effect of removing a server on quorum.
func (c *Client) PlanRemoval(ctx context.Context, name string) (quorum.Removal, error) {
	response, err := List(ctx, c, true)
	if err != nil {
		return quorum.Removal{}, err
	}
	removal, err := quorum.Remove(response.GetMembers(), name)
	if err != nil {
		return removal, fmt.Errorf("remove member: %w", err)
	}
	return removal, nil
}

// Remove removes a server.
func (c *Client) Remove(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	if _, err := c.RemoveServer(ctx, &clusterv1.RemoveServerRequest{Id: name}, grpc.WaitForReady(true)); err != nil {
		return grpccall.Wrap("remove member", err)
	}
	return nil
}

// Promote makes a server a voter.
func (c *Client) Promote(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	_, err := c.PromoteServer(ctx, &clusterv1.PromoteServerRequest{Id: name}, grpc.WaitForReady(true))
	if err != nil {
		return grpccall.Wrap("promote member", err)
	}
	return nil
}

// waitFor polls the members until found returns true or ctx ends.
func (c *Client) waitFor(ctx context.Context, found func([]*clusterv1.Member) bool) error {
	for {
		response, err := List(ctx, c, true)
		if err == nil && found(response.GetMembers()) {
			return nil
		}
		if !wait.Sleep(ctx, time.Second) {
			return context.Cause(ctx)
		}
	}
}

// List lists the servers. withState also collects their health and state hashes.
func List(ctx context.Context, cluster clusterv1.ClusterServiceClient, withState bool) (*clusterv1.ListMembersResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	response, err := cluster.ListMembers(ctx, &clusterv1.ListMembersRequest{WithState: withState}, grpc.WaitForReady(true))
	if err != nil {
		return nil, grpccall.Wrap("list members", err)
	}
	return response, nil
}

// LevelHint returns a reminder if the feature level can be raised, and "" otherwise.
func LevelHint(response *clusterv1.ListMembersResponse) string {
	level, lowest := response.GetLevel(), uint32(0)
	for _, m := range response.GetMembers() {
		if lowest == 0 || m.GetLevel() < lowest {
			lowest = m.GetLevel()
		}
	}
	if level == 0 || lowest <= level {
		return ""
	}
	return fmt.Sprintf("The cluster is at feature level %d, and all servers support %d: see `muster upgrade confirm --help`.\n", level, lowest)
}
