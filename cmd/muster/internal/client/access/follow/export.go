package follow

import (
	"context"
	"crypto/x509"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/endpoints"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// Export returns access with the addresses for a new kubeconfig: those of all members, and for kubectl that of a member
// that responds. The address of a load balancer or a tunnel stays.
func Export(ctx context.Context, access kubeconfig.Access, members []*clusterv1.Member) kubeconfig.Access {
	record := kubeconfig.Record{Server: access.Server, ServerName: access.ServerName, GRPC: access.GRPC}
	if access.Entry != nil {
		record.Members = access.Entry.Members
	}
	probe := func(addresses []string) map[string]*x509.Certificate { return endpoints.Probe(ctx, access, addresses) }
	next := planner{record: record, members: members, probe: probe}.exported()
	access.Server = next.Server
	access.ServerName = next.ServerName
	access.GRPC = next.GRPC
	return access
}

// exported is next without the local API proxy, because the new file may be used on another machine.
func (p planner) exported() kubeconfig.Record {
	for _, m := range p.members {
		if p.record.Server == memberaddr.LocalServer && m.GetRestAddress() != "" {
			p.record.Server = "https://" + m.GetRestAddress()
		}
	}
	return p.next(false)
}
