package join

import (
	"context"
	"fmt"
	"slices"

	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// Relocated returns the membership with the servers that the server at a gRPC address lists. The address may come from
// anywhere: the peer must present a server certificate from the member's CA, and report the member's cluster ID.
func (m Membership) Relocated(ctx context.Context, address string, pair *pki.KeyPair, dial Dialer) (Membership, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	conn, err := Connect(address, pair.PeerTLS(pki.IsServer, "h2"), dial)
	if err != nil {
		return m, err
	}
	defer conn.Close()
	response, err := clusterv1.NewClusterServiceClient(conn).ListMembers(ctx, &clusterv1.ListMembersRequest{})
	if err != nil {
		return m, fmt.Errorf("list servers: %s", reason(err))
	}
	if response.GetClusterId() != m.ClusterID {
		return m, fmt.Errorf("the server belongs to cluster %s, not %s: a restored cluster needs a new join token", response.GetClusterId(), m.ClusterID)
	}
	next, _ := m.withServers(response.GetMembers())
	if !slices.ContainsFunc(next.APIAddresses, func(a string) bool { return !slices.Contains(m.APIAddresses, a) }) {
		return m, fmt.Errorf("the server lists only the known addresses %v", next.APIAddresses)
	}
	return next, nil
}
