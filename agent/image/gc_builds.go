package image

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/model/buildimage"
)

// maxUnusedBuild is how long a node keeps an unused build or directory of a Compose project.
const maxUnusedBuild = 24 * time.Hour

// removeOldBuilds removes the images that Muster has generated, regardless of the free space. Each deployment adds one,
// and a rollback pulls it from the built-in registry again.
func (c *Collector) removeOldBuilds(ctx context.Context, now time.Time) error {
	isGenerated := func(name string) bool { return strings.HasPrefix(name, buildimage.Registry+"/") }
	isOther := func(name string) bool { return !isGenerated(name) && strings.Contains(name, "/") }
	var errs []error
	for _, digest := range c.usageTable.removable(now) {
		e := c.usageTable[digest]
		isOld := now.Sub(e.used) >= maxUnusedBuild && now.Sub(e.seen) >= maxUnusedBuild
		if isOld && slices.ContainsFunc(e.names, isGenerated) && !slices.ContainsFunc(e.names, isOther) {
			errs = append(errs, c.remove(ctx, digest))
			delete(c.usageTable, digest)
		}
	}
	return errors.Join(errs...)
}
