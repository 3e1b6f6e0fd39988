// Package boundary gives the ingress controllers the rule of package backendgrant, and reconciles a key again when an
// object changes that the rule has read for that key.
package boundary

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/backendgrant"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	index = "backend grant"
	// pollInterval is how often the feature level is queried while it is too low. No watch reports the level.
	pollInterval = 5 * time.Second
)

// Cluster has what the rule reads.
type Cluster struct {
	client       *sdk.Client
	network      clusternetwork.Plan
	services     *informer.Informer[*corev1.Service]
	slices       *informer.Informer[*discoveryv1.EndpointSlice]
	pods         *informer.Informer[*corev1.Pod]
	namespaces   *informer.Informer[*corev1.Namespace]
	serviceCIDRs *informer.Informer[*networkingv1.ServiceCIDR]
	trackers     []*Tracker

	mu sync.Mutex
	// level is the feature level that applies to routes, or 0 until a server has reported one in this term.
	level uint32
}

// New must be called before the caches run.
func New(client *sdk.Client, caches *controller.Caches, network clusternetwork.Plan) *Cluster {
	return &Cluster{
		client:       client,
		network:      network.OrDefault(),
		services:     indexed[*corev1.Service](caches),
		slices:       indexed[*discoveryv1.EndpointSlice](caches),
		pods:         indexed[*corev1.Pod](caches),
		namespaces:   indexed[*corev1.Namespace](caches),
		serviceCIDRs: controller.Cache[*networkingv1.ServiceCIDR](caches),
	}
}

func indexed[T sdk.Object](caches *controller.Caches) *informer.Informer[T] {
	cache := controller.Cache[T](caches)
	cache.AddIndex(index, func(obj T) []string { return backendgrant.Keys(obj) })
	return cache
}

// Run waits for the feature level from which the rule applies, and then reconciles all keys. Call it in each term as
// the leader. It returns when the level is reached or ctx ends.
func (c *Cluster) Run(ctx context.Context) {
	for {
		current, err := c.client.FeatureLevel(ctx)
		// The upgrade's grants were written just before the level, so the caches get some time to catch up.
		if !wait.Sleep(ctx, pollInterval) {
			return
		}
		if err == nil && current >= level.NamespaceBoundary {
			c.raise(current)
			return
		}
	}
}

// Reset must be called after a term, because another leader may begin to enforce the rule.
func (c *Cluster) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.level = 0
}

func (c *Cluster) raise(to uint32) {
	c.mu.Lock()
	wasBelow := c.level != 0 && c.level < level.NamespaceBoundary
	c.level = to
	c.mu.Unlock()
	if wasBelow {
		for _, t := range c.trackers {
			t.wakeAll()
		}
	}
}

func (c *Cluster) isEnforced(ctx context.Context) (bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.level == 0 {
		current, err := c.client.FeatureLevel(ctx)
		if err != nil {
			return false, fmt.Errorf("find out whether routes need grants: %w", err)
		}
		c.level = max(current, level.Floor)
	}
	return c.level >= level.NamespaceBoundary, nil
}

func (c *Cluster) cidrs() []netip.Prefix {
	all := slices.Concat(c.network.PodCIDRs(), c.network.ServiceCIDRs())
	for _, added := range c.serviceCIDRs.List() {
		for _, text := range added.Spec.CIDRs {
			if cidr, err := netip.ParsePrefix(text); err == nil {
				all = append(all, cidr)
			}
		}
	}
	slices.SortFunc(all, netip.Prefix.Compare)
	return slices.Compact(all)
}
