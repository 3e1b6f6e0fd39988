package upgrader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

const (
	callTimeout = 10 * time.Second
	// connectionLife is how often the certificates are reread, because they get renewed.
	connectionLife = 10 * time.Minute
)

// errStandalone means that the machine has neither a server nor a node, and cannot coordinate through the cluster.
var errStandalone = errors.New("this machine has no server and no node")

// cluster is a client that uses the credentials of the local server or node.
type cluster struct {
	dataDir string
	// server and node are the names of the local members; empty if absent.
	server, node string
	pair         *pki.KeyPair
	client       *sdk.Client
	since        time.Time
	// level is the feature level when the members were last listed.
	level uint32
}

func (c *cluster) connect(ctx context.Context) error {
	if c.client != nil && time.Since(c.since) < connectionLife {
		return nil
	}
	c.close()
	members, err := datadir.Members(c.dataDir)
	if err != nil {
		return err
	}
	of := map[datadir.Kind]datadir.Member{}
	for _, m := range members {
		of[m.Kind] = m
	}
	own, node := of[datadir.Server], of[datadir.Node]
	c.server, c.node = own.Name, node.Name
	access := kubeconfig.Access{GRPC: node.APIAddresses}
	switch {
	case c.server != "":
		access, err = provision.AdminAccess(own.Dir, time.Hour) // to transfer leadership
	case c.node != "":
		access.KeyPair, err = join.LoadPair(node.Dir, provision.NodePair)
	default:
		err = errStandalone
	}
	if err != nil {
		return err
	}
	if c.client, err = sdk.Dial(access.Client()); err != nil {
		return err
	}
	c.pair, c.since = access.KeyPair, time.Now()
	return c.checkMember(ctx)
}

// checkMember treats the machine as a plain node if its server was removed.
func (c *cluster) checkMember(ctx context.Context) error {
	if c.server == "" || c.node == "" {
		return nil
	}
	members, err := c.members(ctx, false)
	if err != nil {
		c.close()
	} else if find(members, c.server) == nil {
		c.server = ""
	}
	return err
}

// stale reports whether the CA may have been rotated since it was read. Only a freshly read CA may reject an
// order; any error makes the next step reconnect.
func (c *cluster) stale() bool { return time.Since(c.since) > callTimeout }

func (c *cluster) close() {
	if c.client != nil {
		_ = c.client.Close()
		c.client = nil
	}
}

func (c *cluster) members(ctx context.Context, withState bool) ([]*clusterv1.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	response, err := clusterv1.NewClusterServiceClient(c.client.Conn()).ListMembers(ctx, &clusterv1.ListMembersRequest{WithState: withState}, grpc.WaitForReady(true))
	if err != nil {
		return nil, fmt.Errorf("list members: %w", err)
	}
	c.level = max(response.GetLevel(), 1)
	return response.GetMembers(), nil
}

func find(members []*clusterv1.Member, name string) *clusterv1.Member {
	if i := slices.IndexFunc(members, func(m *clusterv1.Member) bool { return m.GetId() == name }); i >= 0 {
		return members[i]
	}
	return nil
}

// healthy checks the local members, and their state according to the cluster.
func (c *cluster) healthy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := c.connect(ctx); err != nil && !errors.Is(err, errStandalone) {
		return err
	}
	members, err := datadir.Members(c.dataDir)
	for _, m := range members {
		switch {
		case m.Kind == datadir.Node:
			err = cmp.Or(err, c.healthyNode(ctx, m))
		case m.Kind != datadir.Server:
			err = cmp.Or(err, checkHealth(ctx, m, ""))
		case c.server != "":
			err = cmp.Or(err, checkHealth(ctx, m, ""), c.checkReplication(ctx))
		}
	}
	return err
}

func (c *cluster) checkReplication(ctx context.Context) error {
	members, err := c.members(ctx, true)
	if state := find(members, c.server).GetState(); err == nil && state != clusterv1.MemberState_MEMBER_STATE_HEALTHY {
		return fmt.Errorf("the other servers report server %s as %s", c.server, state)
	}
	return err
}

func (c *cluster) healthyNode(ctx context.Context, m datadir.Member) error {
	node, err := sdk.Get[*corev1.Node](ctx, c.client, "", m.Name)
	if err != nil {
		return err
	}
	host := ""
	if i := slices.IndexFunc(node.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Type == corev1.NodeInternalIP }); i >= 0 {
		host = node.Status.Addresses[i].Address
	}
	if err := checkHealth(ctx, m, host); err != nil || nodestate.Ready(node) {
		return err
	}
	return fmt.Errorf("node %s is not ready", m.Name)
}

// checkHealth returns the first failed check.
func checkHealth(ctx context.Context, m datadir.Member, host string) error {
	reports, err := health.Ask(ctx, m.Dir, host)
	for _, r := range reports {
		if failed := r.Failed(); len(failed) > 0 {
			return fmt.Errorf("%s %s, check %s: %s", r.Part, r.Name, failed[0].Name, failed[0].Detail)
		}
	}
	return err
}
