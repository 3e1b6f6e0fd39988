package compose

import (
	"context"
	"fmt"
	"path"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/sdk"
)

// handover has the temporary directories of a running pod that its agent moves into new PVCs when the pod stops.
type handover struct {
	unit  *unit
	pod   *corev1.Pod
	moves []imagevolume.Handover
}

// planHandovers finds the pods that have a VOLUME in a temporary directory, for which the plan has a persistent mount.
// Their workloads are removed before they are applied, so that the data is in its place before a new pod starts.
func (d *deployment) planHandovers() (handovers []handover) {
	for _, u := range d.units {
		pods := slices.DeleteFunc(d.livePods(u), func(pod *corev1.Pod) bool { return !imagevolume.AnyTemporary(pod) })
		d.stopBeforeScaling(u)
		d.warnOfMovedMounts(u)
		if len(pods) == 0 {
			continue
		}
		h := handover{unit: u, pod: pods[0]}
		replaces := false
		for _, svc := range u.services {
			for _, target := range imagevolume.Temporary(workload.Status(h.pod, svc.Container)) {
				persisted := d.planMove(&h, svc, target)
				replaces = replaces || persisted
			}
		}
		if len(h.moves) > 0 {
			handovers = append(handovers, h)
			d.placeOnNodeOf(h)
		}
		if live := d.view.Now()[watched.KeyOf(u.workload)]; replaces && live != nil {
			u.predecessors = append(u.predecessors, &unit{workload: live, services: u.services})
		}
	}
	return handovers
}

// stopBeforeScaling removes a Deployment first if its new replicas cannot keep a VOLUME's PVC. A rolling update would
// scale the old template up, and start a second instance on that PVC.
func (d *deployment) stopBeforeScaling(u *unit) {
	live, _ := d.view.Now()[watched.KeyOf(u.workload)].(*appsv1.Deployment)
	config := d.file.Services[u.name()]
	if live == nil || config.GetScale() <= 1 {
		return
	}
	persists := func(spec *corev1.PodSpec, svc workload.Service, target string) bool {
		_, ok := imagevolume.Locate(spec, workload.Container(spec, svc.Container), target)
		return ok
	}
	for _, svc := range u.services {
		for _, target := range d.knownVolumes(svc.Name) {
			if persists(&live.Spec.Template.Spec, svc, target) && !persists(&workload.Template(u.workload).Spec, svc, target) {
				u.predecessors = append(u.predecessors, &unit{workload: live, services: u.services})
				return
			}
		}
	}
}

// planMove reports whether the files of a VOLUME move to a persistent mount when the pod stops.
func (d *deployment) planMove(h *handover, svc workload.Service, target string) bool {
	planned := &workload.Template(h.unit.workload).Spec
	to, persists := imagevolume.Locate(planned, workload.Container(planned, svc.Container), target)
	if !persists {
		return false
	}
	move := imagevolume.Handover{
		Container: svc.Container,
		Path:      target,
		Claim:     to.Name,
		SubPath:   path.Join(to.Mount.SubPath, to.Below),
	}
	from, hides := imagevolume.Locate(&h.pod.Spec, workload.Container(&h.pod.Spec, svc.Container), target)
	requested, _ := imagevolume.Handovers(h.pod) // An interrupted `up` may have provisioned the PVC.
	staysEmpty := !hasData(claimIn(d.before, to.Name)) && d.fills[to.Name] == nil
	isNew := staysEmpty || slices.Contains(requested, move)
	switch {
	case hides && sameDirectory(from, to): // The agent needs no request.
	case to.Kind == poddata.Claim && isNew:
		h.moves = append(h.moves, move)
	case hides:
		d.warnOfFormerMount(svc, target, from)
		return true
	default:
		d.Report.Warnf("service %s: the files at %s in pod %s are not copied, because the new mount has other data", svc.Name, target, h.pod.Name)
		return false
	}
	d.Report.Progress(svc.Name, "keeping the files of the image's VOLUME "+target)
	return true
}

// warnOfMovedMounts reports the VOLUMEs that get another directory, because a mount above them has changed.
func (d *deployment) warnOfMovedMounts(u *unit) {
	planned := &workload.Template(u.workload).Spec
	for _, svc := range u.services {
		for _, target := range d.knownVolumes(svc.Name) {
			from, persisted := d.livePlace(u, svc, target)
			to, persists := imagevolume.Locate(planned, workload.Container(planned, svc.Container), target)
			if persisted && persists && from.Below != to.Below && !sameDirectory(from, to) {
				d.warnOfFormerMount(svc, target, from)
			}
		}
	}
}

func (d *deployment) warnOfFormerMount(svc workload.Service, target string, from imagevolume.Place) {
	d.Report.Warnf("service %s: the files at %s stay in directory %q of the former mount, and the new mount does not have them at that path: "+
		"restore the former mount, or move the files", svc.Name, target, path.Clean(from.Below))
}

func sameDirectory(a, b imagevolume.Place) bool {
	dir := func(p imagevolume.Place) string { return path.Join(p.Path, p.Mount.SubPath, p.Below) }
	return a.Overlaps(b.Location) && dir(a) == dir(b)
}

// placeOnNodeOf keeps the first data of the other volumes of the pod on the node of the handover.
func (d *deployment) placeOnNodeOf(h handover) {
	for _, move := range h.moves {
		target := slices.IndexFunc(d.plan.Volumes, func(v translate.Volume) bool { return v.Claim == move.Claim })
		for i, v := range d.plan.Volumes {
			if v.Group == d.plan.Volumes[target].Group && v.Node == "" {
				d.plan.Volumes[i].Node = h.pod.Spec.NodeName
			}
		}
	}
}

// requestHandovers annotates the pods before their PVCs are bound, so that a repeated `up` recognizes those PVCs.
func (d *deployment) requestHandovers(ctx context.Context, handovers []handover) error {
	var steps []step
	for _, h := range handovers {
		patch := metadataPatch("annotations", map[string]any{imagevolume.HandoverAnnotation: toJSON(h.moves)})
		op := sdk.PatchOp[*corev1.Pod](d.Namespace, h.pod.Name, "", types.MergePatchType, patch)
		steps = append(steps, step{subject: watched.KeyOf(h.pod).String(), ops: []sdk.Operation{op}})
	}
	return d.commit(ctx, steps)
}

// provisionHandovers gives each PVC a local volume on its pod's node, or fails while the pod still runs.
func (d *deployment) provisionHandovers(ctx context.Context, handovers []handover) error {
	for _, h := range handovers {
		for _, move := range h.moves {
			placed, err := d.provisionOn(ctx, move.Claim, access.HostLabel(h.pod.Spec.NodeName))
			if err != nil {
				return err
			}
			if !placed {
				return fmt.Errorf("service %s keeps running, because its files at %s are only on node %s, and PVC %s got no local volume there\n"+
					"to keep the files, uncordon the node or free up its disk (`kubectl describe pvc -n %s %[4]s` has the cause), and repeat the command\n"+
					"if the PVC has another StorageClass, delete the PVC, and list %[2]s in the service's volumes with x-muster.storage_class: %[6]s\n"+
					"to discard the files, run `muster compose down %[1]s`, and repeat the command",
					h.unit.name(), move.Path, h.pod.Spec.NodeName, move.Claim, d.Namespace, volumebinding.LocalClass)
			}
		}
	}
	return nil
}

// provisionOn reports whether a PVC has a local volume on a node, after it has requested one for an unbound PVC.
func (d *deployment) provisionOn(ctx context.Context, name, host string) (bool, error) {
	claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, d.API, d.Namespace, name)
	if err != nil {
		return false, err
	}
	if claim.Spec.VolumeName == "" {
		if err := d.commit(ctx, []step{d.requestVolume(name, host)}); err != nil {
			return false, err
		}
	}
	local := volumebinding.LocalName(claim.UID)
	bound, err := d.view.Within(ctx, verdict.TransientTimeout, func(s watched.Snapshot) bool {
		current := claimIn(s, name)
		if current == nil || current.Spec.VolumeName != local {
			return false
		}
		return current.Annotations[volumebinding.AnnotationProvisioner] == volumebinding.LocalProvisioner
	})
	if !bound {
		return false, err
	}
	volume, err := sdk.Get[*corev1.PersistentVolume](ctx, d.API, "", local)
	return err != nil || volumebinding.LocalHost(volume) == host, nil // The user of one namespace cannot read the volume.
}

// checkTemporaryVolumes rejects the replacement of a pod whose files only `up` can move into a volume.
func checkTemporaryVolumes(s watched.Snapshot, units []*unit) error {
	for _, u := range units {
		pods := slices.DeleteFunc(workload.Pods(s, u.workload), func(pod *corev1.Pod) bool { return !podstate.Active(pod) })
		_, isDeployment := u.workload.(*appsv1.Deployment)
		if !isDeployment || len(pods) != 1 { // Replicas get no volume.
			continue
		}
		spec := &pods[0].Spec
		for _, svc := range u.services {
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
