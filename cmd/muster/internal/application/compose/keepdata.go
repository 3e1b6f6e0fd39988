package compose

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/sdk"
)

// withoutNeighboursVolumes returns the PVCs of a removal, except those of the services that it removes only because they
// share a pod with a selected service.
func (c *Client) withoutNeighboursVolumes(r removal) (claims []sdk.Object) {
	users := map[string]string{}
	for _, u := range r.units {
		targets, neighbours := u.divide(r.names)
		if len(targets) == 0 { // A finished one-off container.
			continue
		}
		for _, svc := range neighbours {
			for _, m := range workload.Container(&workload.Template(u.workload).Spec, svc.Container).VolumeMounts {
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

// checkAgentsKeepVolumes rejects a stop on a node before feature level 5. Its agent neither reports an image's VOLUMEs nor
// has a trash, so their files would end with the pod.
func (c *Client) checkAgentsKeepVolumes(ctx context.Context, s watched.Snapshot, units []*unit) error {
	for _, u := range units {
		if !isLegacy(u) || watched.KeyOf(u.workload).Kind != "Deployment" {
			continue
		}
		pods := slices.DeleteFunc(workload.Pods(s, u.workload), func(pod *corev1.Pod) bool { return !reachable(pod) })
		for _, pod := range pods {
			if c.mayBeOutdated(ctx, s, pod.Spec.NodeName) {
				return fmt.Errorf("service %s would lose the files of any VOLUME that only its image declares: finish the upgrade of "+
					"the cluster and of node %s, or accept the loss with `muster compose down %[1]s`", u.name(), pod.Spec.NodeName)
			}
		}
	}
	return nil
}
