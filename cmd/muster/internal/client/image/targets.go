package image

import (
	"context"
	"net"
	"net/http"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/endpoints"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/memberclient"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// Targets returns the registries of all servers, or only AnyTarget if the kubeconfig does not have their own addresses.
func Targets(ctx context.Context, cluster clusterv1.ClusterServiceClient, access kubeconfig.Access) ([]Target, error) {
	members, err := memberclient.List(ctx, cluster, false)
	if err != nil {
		return nil, err
	}
	if !endpoints.IsDirect(access, members.GetMembers()) {
		target, err := AnyTarget(ctx, access)
		return []Target{target}, err
	}
	transport := &http.Transport{TLSClientConfig: access.KeyPair.PeerTLS(pki.IsServer), ForceAttemptHTTP2: true}
	if access.Dial != nil {
		transport.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return access.Dial(ctx, address) }
	}
	client := &http.Client{Transport: transport}
	var out []Target
	for _, m := range members.GetMembers() {
		if m.GetRestAddress() != "" {
			out = append(out, Target{Name: m.GetId(), URL: "https://" + m.GetRestAddress(), Client: client})
		}
	}
	return out, nil
}

// AnyTarget returns the registry at the kubeconfig's address, or that of another server if the first is not ready.
func AnyTarget(ctx context.Context, access kubeconfig.Access) (Target, error) {
	client, err := access.HTTPClient(ctx)
	return Target{Name: access.Server, URL: strings.TrimSuffix(access.Server, "/"), Client: client}, err
}

// Registry returns a client for the target's tagged images.
func (t Target) Registry(ctx context.Context) Registry {
	return NewRegistry(ctx, strings.TrimPrefix(t.URL, "https://"), t.Client.Transport)
}
