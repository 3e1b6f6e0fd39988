package departure

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/memberclient"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/nodeclient"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/process/wait"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	"github.com/musterhq/muster/sdk"
)

// memberTimeout limits the removal of a server, which may have to wait for an election.
const memberTimeout = time.Minute

// Evacuate cordons a running node, and takes its volumes and standbys to other nodes. If to is not empty, that node gets
// the volumes.
func (d *Departure) Evacuate(ctx context.Context, o volumeclient.Operator, to string) error {
	if err := nodeclient.Cordon(ctx, o.Client, d.Name); err != nil {
		return err
	}
	if err := d.Lost.Promote(ctx, o); err != nil {
		return err
	}
	if err := d.Lost.Restore(ctx, o); err != nil {
		return err
	}
	if err := o.MoveAll(ctx, d.Name, to); err != nil {
		return err
	}
	return o.MoveStandbys(ctx, d.Name)
}

// RemoveServer removes a server if it is a member. The servers transfer the leadership, and protect the quorum.
func RemoveServer(ctx context.Context, client *sdk.Client, name string) error {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	members := &memberclient.Client{ClusterServiceClient: clusterv1.NewClusterServiceClient(client.Conn())}
	var failure error
	for {
		list, err := memberclient.List(ctx, members, true)
		if err == nil && !slices.ContainsFunc(list.GetMembers(), func(m *clusterv1.Member) bool { return m.GetId() == name }) {
			return nil
		}
		// The responding server may not have applied the previous change yet.
		if successor := successorOf(list.GetMembers(), name); successor != nil {
			err = members.Promote(ctx, successor.GetId())
		} else if err == nil {
			err = members.Remove(ctx, name)
		}
		if err != nil && ctx.Err() == nil {
			failure = err
		}
		if !wait.Sleep(ctx, time.Second/4) {
			return fmt.Errorf("server %s is still a member: %w", name, cmp.Or(failure, context.Cause(ctx)))
		}
	}
}

// RetireNode revokes the node's identity, so that it cannot register again, and deletes the Node.
func (d *Departure) RetireNode(ctx context.Context, client *sdk.Client, out io.Writer) error {
	if d.Node == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*grpccall.Timeout)
	defer cancel()
	if err := nodeclient.Revoke(ctx, client, &credentialv1.RevokeNodeRequest{Name: d.Name, Force: true}, out); err != nil {
		return err
	}
	return nodeclient.Delete(ctx, client, d.Name, out)
}

// Forget frees the name of a dead or erased machine. The machine's volumes wait for the next node with that name.
func Forget(ctx context.Context, client *sdk.Client, name string, out io.Writer) error {
	cluster, err := Survey(ctx, client)
	if err != nil {
		return err
	}
	if !cluster.IsDead(name, DiskErased) {
		return fmt.Errorf("another machine runs as %s: choose a name with --name", name)
	}
	if err := RemoveServer(ctx, client, name); err != nil {
		return err
	}
	return cluster.departure(Request{Name: name}).RetireNode(ctx, client, out)
}
