package compose

import (
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/sdk"
)

// withoutNeighboursVolumes returns the PVCs of a removal, except those of the services that it removes only because they
// share a pod with a selected service.
func (c *Client) withoutNeighboursVolumes(r removal) (claims []sdk.Object) {
	users := map[string]string{}
	for _, u := range r.units {
		targets, neighbours := u.Divide(r.names)
		if len(targets) == 0 { // A finished one-off container.
			continue
		}
		for _, svc := range neighbours {
			for _, m := range workload.Container(&workload.Template(u.Workload).Spec, svc.Container).VolumeMounts {
				users[m.Name] = svc.Name // A PVC's volume has the PVC's name.
			}
		}
	}
	for _, claim := range r.claims {
		if user := users[claim.GetName()]; user != "" {
			c.Report.Warnf("volume %s is kept, because service %s uses it", claim.GetName(), user)
		} else {
			claims = append(claims, claim)
		}
	}
	return claims
}
