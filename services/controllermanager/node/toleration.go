package node

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/process/instant"
)

// WithUnreachableSeconds passes on the value of --default-unreachable-toleration-seconds, or nil
// if the flag is not set. An administrator who sets the flag gets no fast failover.
func (c *Controller) WithUnreachableSeconds(seconds *int64) *Controller {
	c.unreachableSeconds = seconds
	return c
}

// Lead restarts all tolerationSeconds timers, as Kubernetes does. Call it when this instance
// becomes the leader: after a power cut, the servers may start before the nodes.
func (c *Controller) Lead() { c.led.Store(new(time.Now())) }

// toleratedSince returns when the tolerationSeconds timers of a taint started. The time during
// which evictions were suspended does not count.
func (c *Controller) toleratedSince(node *corev1.Node, t *corev1.Taint, now time.Time) time.Time {
	since := instant.Latest(c.taints.since(node.Name, t, now), ptr.Deref(c.led.Load(), time.Time{}))
	if isLoss(*t) {
		since = instant.Latest(since, c.zoneHealth.resumedAt(node))
	}
	return since
}
