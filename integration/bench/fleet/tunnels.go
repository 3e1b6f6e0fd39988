package fleet

import (
	"context"
	"net/netip"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/transport/tunnel"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// StartTunnelled joins nodes that all have the same private address, and keeps their tunnels open until ctx
// ends. wait returns when they are closed, also after an error.
func StartTunnelled(ctx context.Context, client kubernetes.Interface, token string, nodes int) (wait func(), err error) {
	var running sync.WaitGroup
	parsed, err := join.ParseToken(token)
	if err != nil {
		return running.Wait, err
	}
	f := &Fleet{address: netip.MustParseAddr("192.0.2.1")}
	for i := range nodes {
		granted, err := join.Join(ctx, join.Request{Token: parsed, Role: clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE, Name: name(i)})
		if err != nil {
			return running.Wait, err
		}
		agent := &tunnel.Client{
			TLS: granted.KeyPair.PeerTLS(pki.IsServer), Servers: func(context.Context) []string { return parsed.Addresses },
			Status: func() tunnel.Status { return tunnel.Status{Ready: true} }, Observed: func(tunnel.Observation) {},
		}
		running.Go(func() { agent.Run(ctx) })
		node := f.node(i)
		node.Annotations = map[string]string{nodelink.TunnelAnnotation: "true"}
		if _, err := client.CoreV1().Nodes().Create(ctx, node, metav1.CreateOptions{}); err != nil {
			return running.Wait, err
		}
	}
	return running.Wait, nil
}
