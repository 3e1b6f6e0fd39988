package network

import (
	"context"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	podSecurityLabel = "pod-security.kubernetes.io/enforce"
	// confinementTimeout limits how long the setup waits for the Namespaces, and is the delay after a rejected watch.
	confinementTimeout = 10 * time.Second
)

// confinement knows which namespaces enforce a Pod Security Standard. Their Services must not capture other workloads'
// traffic through published ports or names on networks. In other namespaces, admission limits the names that
// users without a cluster-wide permission can add.
type confinement struct {
	cfg        *Config
	namespaces *informer.Informer[*corev1.Namespace]
}

func newConfinement(cfg *Config) confinement {
	options := informer.Options{Logger: cfg.Logger, OmitManagedFields: true}
	return confinement{cfg: cfg, namespaces: informer.New[*corev1.Namespace](cfg.Client, options)}
}

func needsConfinement(s *corev1.Service) bool {
	return s != nil && (dockercompat.IsPublished(s) || s.Annotations[dockercompat.Networks] != "")
}

// run watches the Namespaces once a Service needs them, until ctx ends.
func (c confinement) run(ctx context.Context) {
	needed := make(chan struct{}, 1)
	stop := c.cfg.Services.OnChange(func(_, now *corev1.Service) {
		if needsConfinement(now) {
			wait.Notify(needed)
		}
	})
	wait.For(ctx, needed, wait.Forever)
	stop()
	for ctx.Err() == nil {
		if err := c.namespaces.Run(ctx); err != nil {
			c.cfg.Logger.Warn("namespace watch for published ports and network names failed, retrying", "error", err)
		}
		wait.Sleep(ctx, confinementTimeout)
	}
}

// awaitSync keeps a restarted agent from withdrawing ports and names only because it does not know their namespaces yet.
func (c confinement) awaitSync(ctx context.Context) {
	if !slices.ContainsFunc(c.cfg.Services.List(), needsConfinement) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, confinementTimeout)
	defer cancel()
	_ = c.namespaces.WaitSynced(ctx) // Until they have synced, all namespaces are confined.
}

// onChange calls notify when the result of confines may have changed, until stop is called.
func (c confinement) onChange(notify func()) (stop func()) {
	return c.namespaces.OnChange(func(old, now *corev1.Namespace) {
		if old == nil || now == nil || !maps.Equal(old.Labels, now.Labels) {
			notify()
		}
	})
}

// confines is also true for an unknown namespace, and for an invalid level.
func (c confinement) confines(name string) bool {
	namespace, isKnown := c.namespaces.Get("", name)
	if !isKnown {
		return true
	}
	level, hasLevel := namespace.Labels[podSecurityLabel]
	return hasLevel && level != "privileged"
}
