package scope

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/compat/levelprobe"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/sdk"
)

// UsesLevel5 reports whether a deployed service has a template of level 5.
func (sc *Scope) UsesLevel5(s watched.Snapshot) bool {
	return slices.ContainsFunc(sc.Deployed(s), func(u *unit.Unit) bool { return !unit.IsLegacy(u) })
}

// BelowLevel5 reports whether the cluster is below feature level 5. The prerequisites precede the probe of an older server.
// Any error is left to the caller's own writes.
func (sc *Scope) BelowLevel5(ctx context.Context, s watched.Snapshot, prerequisites ...sdk.Operation) bool {
	if sc.UsesLevel5(s) {
		return false
	}
	if current, err := sc.API.FeatureLevel(ctx); err == nil && current != 0 {
		return current < level.DockerBehaviour
	}
	probe := levelprobe.Workload(sc.Namespace, sc.Labels())
	_, err := new(sdk.Transaction).Add(prerequisites...).Add(sdk.CreateOp(probe)).DryRun(ctx, sc.API)
	return levelprobe.Rejected(err)
}

// BelowLevel6 reports whether the cluster is below feature level 6. Any error is left to the caller's own writes.
func (sc *Scope) BelowLevel6(ctx context.Context) bool {
	current, err := sc.API.FeatureLevel(ctx)
	return err == nil && current < level.DockerContainers
}

// MayBeOutdated uses the cluster's feature level if the user cannot read the Node.
func (sc *Scope) MayBeOutdated(ctx context.Context, s watched.Snapshot, name string) bool {
	node, err := sdk.Get[*corev1.Node](ctx, sc.API, "", name)
	if err != nil {
		return sc.BelowLevel5(ctx, s)
	}
	return IsOutdated(node)
}

// IsOutdated reports whether a node's agent is known to lack level 5.
func IsOutdated(node *corev1.Node) bool {
	supported := nodefeatures.Level(node)
	return supported > 0 && supported < level.DockerBehaviour
}
