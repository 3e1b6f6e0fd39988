package compose

import (
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
)

// DownPlan is what `down` or `rm` is about to delete.
type DownPlan struct {
	Namespace string
	Services  []string
	// Volumes are all PVCs of the project, and DeletedVolumes those that go with their data.
	Volumes, DeletedVolumes []string
	// UIDs identify the workloads and the deleted PVCs.
	UIDs []string
}

func (c *Client) downPlan(s watched.Snapshot, r removal) DownPlan {
	plan := DownPlan{Namespace: c.Namespace}
	for _, u := range r.units {
		plan.Services = append(plan.Services, u.Title())
		plan.UIDs = append(plan.UIDs, string(u.Workload.GetUID()))
	}
	for _, claim := range r.claims {
		plan.DeletedVolumes = append(plan.DeletedVolumes, claim.GetName())
		plan.UIDs = append(plan.UIDs, string(claim.GetUID()))
	}
	for _, claim := range c.Claims(s) {
		plan.Volumes = append(plan.Volumes, claim.Name)
	}
	return plan
}

// String returns the text of a confirmation.
func (p DownPlan) String() string {
	lines := []string{"This deletes from namespace " + p.Namespace + ":"}
	for _, name := range p.Services {
		lines = append(lines, "  service "+name)
	}
	for _, name := range p.DeletedVolumes {
		lines = append(lines, "  volume "+name+", with its data")
	}
	return strings.Join(lines, "\n")
}
