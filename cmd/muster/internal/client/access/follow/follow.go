// Package follow keeps a kubeconfig usable while its cluster changes: it updates the servers' addresses, moves kubectl
// away from a failed server, renews the administrator's certificate, and follows a CA rotation. It changes only entries
// that Muster wrote, and never an address that the user chose.
package follow

import (
	"context"
	"crypto/x509"
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/endpoints"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/process/wait"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

// Observation is what a command has learned about the servers.
type Observation struct {
	Members []*clusterv1.Member
	// KubectlResponds is true if the server at kubectl's address has just responded.
	KubectlResponds bool
	// RESTOnly is true if a firewall may close the servers' gRPC port to this computer.
	RESTOnly bool

	// client is the command's connection, or nil.
	client *sdk.Client
}

// Servers updates the addresses in the entry that access was read from. It returns kubectl's new address, or "" if
// that has not changed.
func Servers(ctx context.Context, access kubeconfig.Access, seen Observation) (moved string, err error) {
	// A server without a leader may have been cut off before the membership changed.
	if access.Entry == nil || !slices.ContainsFunc(seen.Members, (*clusterv1.Member).GetLeader) {
		return "", nil
	}
	old := access.Entry.Record
	probe := func(addresses []string) map[string]*x509.Certificate { return endpoints.Probe(ctx, access, addresses) }
	externalIPs := func() map[netip.Addr]netip.Addr { return readExternalIPs(ctx, access, seen.client) }
	next := planner{record: old, members: seen.Members, restOnly: seen.RESTOnly, probe: probe, externalIPs: externalIPs}.next(seen.KubectlResponds)
	if reflect.DeepEqual(next, old) || ctx.Err() != nil {
		return "", ctx.Err()
	}
	err = access.Entry.Update(func(current *kubeconfig.Record) {
		if current.Server != old.Server || !slices.Equal(current.GRPC, old.GRPC) {
			return // Another command, or the user, has newer information.
		}
		next.Logins = current.Logins
		*current = next
		if next.Server != old.Server {
			moved = next.Server
		}
	})
	if err != nil {
		return "", err
	}
	return moved, nil
}

// readExternalIPs returns nil after an error, and the servers then keep the addresses that are known.
func readExternalIPs(ctx context.Context, access kubeconfig.Access, client *sdk.Client) map[netip.Addr]netip.Addr {
	if client == nil {
		own, err := dial(access)
		if err != nil {
			return nil
		}
		defer own.Close()
		client = own
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	service, err := sdk.Get[*discoveryv1.EndpointSlice](ctx, client, corev1.NamespaceDefault, "kubernetes")
	if err != nil {
		return nil
	}
	return nodelink.ParseExternalIPs(service.Annotations[nodelink.ServersAnnotation])
}

// Refresh lists the servers through client, and updates the entry that access was read from. restOnly is as in
// Observation.
func Refresh(ctx context.Context, access kubeconfig.Access, client *sdk.Client, restOnly bool) error {
	if access.Entry == nil {
		return nil
	}
	access, err := access.Reload()
	if err != nil {
		return err
	}
	list, err := listWithLeader(ctx, client)
	if err != nil {
		return err
	}
	_, err = Servers(ctx, access, Observation{Members: list.GetMembers(), RESTOnly: restOnly, client: client})
	return err
}

// listWithLeader waits for the election that may follow a change of the servers.
func listWithLeader(ctx context.Context, client *sdk.Client) (*clusterv1.ListMembersResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	for {
		list, err := clusterv1.NewClusterServiceClient(client.Conn()).ListMembers(ctx, &clusterv1.ListMembersRequest{WithState: true})
		if err != nil && status.Code(err) != codes.Unavailable {
			return nil, grpccall.Wrap("list members", err)
		}
		if hasLeader(list) {
			return list, nil
		}
		if !wait.Sleep(ctx, 200*time.Millisecond) {
			return nil, errors.New("the cluster has no leader")
		}
	}
}

// HasOwnAddress reports whether kubectl's address in an entry is a load balancer's or another that the user chose.
// The local end of a tunnel does not count.
func HasOwnAddress(entry *kubeconfig.Entry, members []*clusterv1.Member) bool {
	return entry != nil && !planner{record: entry.Record, members: members}.managesServer() && !isLoopback(kubectlAddress(entry.Record))
}
