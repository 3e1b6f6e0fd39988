package provisioner

import (
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
)

const (
	// warnInterval repeats a warning before its event expires.
	warnInterval = 30 * time.Minute
	// maxEventMessage is the API server's limit, in bytes.
	maxEventMessage = 1024
)

// warn records the node's warnings when its volumes have changed, and periodically.
func (c *Controller) warn(ctx context.Context) error {
	node := c.cfg.Node()
	if node == nil {
		return nil
	}
	volumes := c.cfg.Volumes.List()
	var requested int64
	for _, pv := range volumes {
		requested += volumebinding.Size(pv.Spec.Capacity)
	}
	if requested == c.requested && time.Since(c.warnedAt) < warnInterval {
		return nil
	}
	if err := c.warnOfOrphans(ctx, node, volumes); err != nil {
		return err
	}
	if err := c.warnOfOvercommit(ctx, node, requested); err != nil {
		return err
	}
	c.requested, c.warnedAt = requested, time.Now()
	return nil
}

// warnOfOrphans reports the orphaned volumes. Only a purge deletes their data.
func (c *Controller) warnOfOrphans(ctx context.Context, node *corev1.Node, cached []*corev1.PersistentVolume) error {
	orphans, err := Orphans(ctx, c.cfg.Client, c.cfg.Local, access.HostLabel(node.Name), cached)
	if err != nil {
		return err
	}
	if !slices.Equal(c.orphans, orphans) {
		c.orphans = slices.Clone(orphans)
		c.notify() // They are published with the capacity.
	}
	if len(orphans) == 0 {
		return nil
	}
	for i, handle := range orphans {
		orphans[i] = localvolume.Orphan{Handle: handle, Claim: c.cfg.Local.Claim(handle)}.String()
	}
	c.cfg.Logger.Warn("found volume data without a PersistentVolume", "directory", c.cfg.Local.Dir, "volumes", orphans)
	// The diagnosis reads these messages, so none may be truncated.
	head := localvolume.OrphansHead(len(orphans), c.cfg.Local.Dir)
	for len(orphans) > 0 {
		n, size := 1, len(head)+len(orphans[0])
		for ; n < len(orphans) && size+len(", ")+len(orphans[n]) <= maxEventMessage; n++ {
			size += len(", ") + len(orphans[n])
		}
		c.cfg.Events.Event(node, corev1.EventTypeWarning, localvolume.ReasonOrphaned, "%s%s", head, strings.Join(orphans[:n], ", "))
		orphans = orphans[n:]
	}
	return nil
}

// warnOfOvercommit reports that the volumes cannot all be filled without causing evictions.
func (c *Controller) warnOfOvercommit(ctx context.Context, node *corev1.Node, requested int64) error {
	free, err := c.available(ctx)
	if err != nil || requested <= free {
		return err
	}
	if unused := c.unused(ctx); unused > free {
		c.cfg.Events.Event(node, corev1.EventTypeWarning, "VolumesOvercommitted",
			"The local volumes on this node may grow by %s, but pods are evicted after %s. Free or add disk space, or move a volume to another node",
			volumebinding.Bytes(unused>>20<<20), volumebinding.Bytes(free>>20<<20))
	}
	return nil
}
