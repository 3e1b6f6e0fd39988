package server

import (
	"context"
	"errors"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/relay"
)

// runRelay runs the relay for WireGuard packets until ctx ends.
func (s *controlPlane) runRelay(ctx context.Context) error {
	return superviseRole(ctx, s.logger.With("role", "relay"), s.relay)
}

// relay reads the Nodes' keys with the scheduler's identity, which has the fewest permissions that suffice.
func (s *controlPlane) relay(ctx context.Context) (err error) {
	logger := s.config.Logger.With("component", "relay")
	client, err := sdk.Dial(sdk.Config{
		Servers: s.apiAddresses(), TLS: s.pairs[provision.SchedulerPair].PeerTLS(pki.IsServer, "h2"), UserAgent: "muster-relay", Logger: logger,
		FirstConnectTimeout: -1,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	metrics := prometheus.NewRegistry()
	r := relay.New(relay.Config{Name: s.membership.Name, Secret: s.authority.KeyPEM(), Metrics: metrics, Logger: logger})
	// Clusters without WireGuard do not expose the relay's metrics.
	expose := sync.OnceFunc(func() { s.metrics.MustRegister(metrics) })
	defer s.metrics.Unregister(metrics)
	nodes := informer.Metadata(client, sdk.TypeNameOf[*corev1.Node](), informer.Options{Logger: logger})
	nodes.Trim(func(n *metav1.PartialObjectMetadata) {
		key := n.Annotations[nodelink.KeyAnnotation]
		n.Labels, n.Annotations, n.ManagedFields = nil, nil, nil
		if key != "" {
			n.Annotations = map[string]string{nodelink.KeyAnnotation: key}
		}
	})
	defer nodes.OnChange(func(old, new *metav1.PartialObjectMetadata) {
		if new == nil {
			r.SetKey(old.Name, "")
			return
		}
		r.SetKey(new.Name, new.Annotations[nodelink.KeyAnnotation])
		if new.Annotations != nil {
			expose()
		}
	})()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return nodes.Run(ctx) })
	group.Go(func() error { return r.Run(ctx) })
	return group.Wait()
}
