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

// Targets returns the registries of all servers, or only the kubeconfig's address if that is a load balancer.
func Targets(ctx context.Context, cluster clusterv1.ClusterServiceClient, access kubeconfig.Access) ([]Target, error) {
	members, err := memberclient.List(ctx, cluster, false)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{TLSClientConfig: access.KeyPair.PeerTLS(pki.IsServer), ForceAttemptHTTP2: true}
	if access.Dial != nil {
		transport.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return access.Dial(ctx, address) }
	}
	client := &http.Client{Transport: transport}
	if !endpoints.IsDirect(access, members.GetMembers()) {
		return []Target{{Name: access.Server, URL: strings.TrimSuffix(access.Server, "/"), Client: client}}, nil
	}
	var out []Target
	for _, m := range members.GetMembers() {
		if m.GetRestAddress() != "" {
			out = append(out, Target{Name: m.GetId(), URL: "https://" + m.GetRestAddress(), Client: client})
		}
	}
	return out, nil
}

// OpenRegistry returns a client for the first of UserTargets.
func OpenRegistry(ctx context.Context, cluster clusterv1.ClusterServiceClient, access kubeconfig.Access) (Registry, error) {
	targets, err := UserTargets(ctx, cluster, access)
	if err != nil {
		return Registry{}, err
	}
	return NewRegistry(ctx, strings.TrimPrefix(targets[0].URL, "https://"), targets[0].Client.Transport), nil
}
