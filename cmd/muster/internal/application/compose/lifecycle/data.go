package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/metakey"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// CheckTemporaryVolumes rejects the replacement of a pod whose files only `up` can move into a volume.
func CheckTemporaryVolumes(s watched.Snapshot, units []*unit.Unit) error {
	for _, u := range units {
		pods := slices.DeleteFunc(workload.Pods(s, u.Workload), func(pod *corev1.Pod) bool { return !podstate.Active(pod) })
		_, isDeployment := u.Workload.(*appsv1.Deployment)
		if !isDeployment || len(pods) != 1 { // Replicas get no volume.
			continue
		}
		spec := &pods[0].Spec
		for _, svc := range u.Services {
			for _, target := range imagevolume.Temporary(workload.Status(pods[0], svc.Container)) {
				if _, persists := imagevolume.Locate(spec, workload.Container(spec, svc.Container), target); !persists {
					return fmt.Errorf("service %s has the files at %s only in its pod: run `muster compose up`, which moves them into a volume",
						svc.Name, target)
				}
			}
		}
	}
	return nil
}

// CheckAgentsKeepVolumes rejects the replacement of pods on an outdated node whose agent may neither report an image's
// VOLUMEs nor have a trash, so that their files would end with the pod. It skips the nodes that the user cannot read.
func (c *Controller) CheckAgentsKeepVolumes(ctx context.Context, s watched.Snapshot, units []*unit.Unit) error {
	for _, u := range units {
		if u.KeepsFiles() || watched.KeyOf(u.Workload).Kind != "Deployment" {
			continue
		}
		pods := slices.DeleteFunc(workload.Pods(s, u.Workload), func(pod *corev1.Pod) bool { return !unit.Reachable(pod) })
		for _, pod := range pods {
			node, err := sdk.Get[*corev1.Node](ctx, c.API, "", pod.Spec.NodeName)
			if err == nil && nodefeatures.Outdated(node) {
				return fmt.Errorf("service %s would lose the files of any VOLUME that only its image declares: "+
					"upgrade Muster on node %s, or accept the loss with `muster compose down %[1]s`", u.Name(), pod.Spec.NodeName)
			}
		}
	}
	return nil
}

// DatabaseAnnotation is on the pod of a one-off container that can write to its service's database files.
const DatabaseAnnotation = metakey.ComposeWritesDatabase

// DatabaseWriter returns the pod of a one-off container that can write to a service's database files, or nil.
func (c *Controller) DatabaseWriter(s watched.Snapshot, name string) *corev1.Pod {
	for _, pod := range s.DatabaseWriters() {
		isOfService := pod.Labels[translate.LabelProject] == translate.Name(c.Project) && pod.Annotations[unit.OneOffAnnotation] == name
		if isOfService && !podstate.Terminal(pod) {
			return pod
		}
	}
	return nil
}

// checkDatabaseWriters rejects the start of a database whose files a one-off container may have open.
func (c *Controller) checkDatabaseWriters(s watched.Snapshot, u *unit.Unit) error {
	for _, svc := range u.Services {
		if pod := c.DatabaseWriter(s, svc.Name); pod != nil {
			return fmt.Errorf("service %s: a one-off container can write to its database: wait until the container exits, "+
				"or run `kubectl delete pod -n %s %s`", svc.Name, pod.Namespace, pod.Name)
		}
	}
	return nil
}

// CheckHeld returns an error if removing the units' pods would complete the deletion of a PVC and delete its data,
// unless the user discards that PVC. The server rejects updates for this reason, but cannot tell what a deletion is for.
func (c *Controller) CheckHeld(ctx context.Context, s watched.Snapshot, units []*unit.Unit, discarded ...sdk.Object) error {
	var errs []error
	for _, u := range units {
		held, err := volumeclient.HeldBy(ctx, c.API, workload.Pods(s, u.Workload)...)
		if err != nil {
			return err
		}
		for _, h := range held {
			isDiscarded := slices.ContainsFunc(discarded, func(o sdk.Object) bool { return o.GetUID() == h.Claim.UID })
			if h.Destroys() && !isDiscarded {
				errs = append(errs,
					fmt.Errorf("service %s keeps running: %s. To discard the data, delete the pods with kubectl", u.Name(), h))
			}
		}
	}
	return errors.Join(errs...)
}
