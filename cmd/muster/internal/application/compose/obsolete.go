package compose

import (
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/follow"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/sdk"
)

// outdated returns the objects that the plan has superseded. updated has the labels of the services that run the plan.
func (d *deployment) outdated(s watched.Snapshot, updated []string) []sdk.Object {
	return d.unneeded(s, updated, func(o sdk.Object) bool {
		_, planned := d.manifests[watched.KeyOf(o)]
		planned = planned || o.GetLabels()[follow.Label] != ""
		return planned || d.before[watched.KeyOf(o)] == nil // A concurrent `up` has created it.
	})
}

// unneeded returns the project's objects that are not wanted, and that nothing uses. A workload that is not in updated
// keeps all objects of its service. The result has no workloads and no PVCs.
func (c *Client) unneeded(s watched.Snapshot, updated []string, wanted func(sdk.Object) bool) []sdk.Object {
	untouched := map[string]bool{}
	for _, u := range c.deployed(s) {
		if label := workload.ServiceLabel(u.workload); !slices.Contains(updated, label) {
			untouched[label] = true
			untouched[""] = true
		}
	}
	return prune.Select(watched.All[sdk.Object](s), func(o sdk.Object) bool {
		return c.isPrunable(o) && !wanted(o) && !untouched[workload.ServiceLabel(o)]
	})
}

// isPrunable reports whether an object is the project's, and is neither its record nor runs a service.
func (c *Client) isPrunable(o sdk.Object) bool {
	k := watched.KeyOf(o)
	switch {
	case workload.Template(o) != nil, k == c.recordKey():
		return false
	case k.Kind == "Pod" && !isInspection(o) && o.GetAnnotations()[copyAnnotation] == "":
		return false
	}
	return c.owns(o)
}
