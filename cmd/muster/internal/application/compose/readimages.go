package compose

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/podstate"
)

// readImages has the nodes pull and read the images of the units that change, and translates the project with the
// images' digests and VOLUMEs. It leaves nothing behind, except a new namespace.
func (d *deployment) readImages(ctx context.Context) error {
	printed := d.plan.Warnings
	checked := len(d.objects)
	translateErr := d.translate()
	namespaceErr := d.createNamespace(ctx)
	if err := errors.Join(translateErr, namespaceErr); err != nil {
		return err
	}
	if err := d.uploadDirectories(ctx); err != nil {
		return err
	}
	var inspections []*inspection
	for _, u := range d.units {
		if d.needsInspection(u) {
			inspections = append(inspections, newInspection(u))
		}
	}
	if err := d.inspectAll(ctx, inspections); err != nil {
		return err
	}
	var read []string
	for _, i := range inspections {
		d.rememberVolumes(i)
		if i.volumes != nil {
			read = append(read, i.unit.name())
		}
	}
	if err := d.translate(); err != nil {
		return err
	}
	if err := d.completeMounts(ctx); err != nil {
		return err
	}
	for _, u := range d.units {
		if u.hasAny(read) {
			d.remembered.Checked[u.name()] = templateHash(u)
		}
	}
	d.printWarnings(printed)
	d.warnOfUnimportedImageVolumes()
	if len(d.objects) == checked {
		return nil
	}
	_, dryRunErr := d.dryRun(ctx) // The VOLUMEs have added PVCs.
	return errors.Join(d.checkOwners(), dryRunErr)
}

func templateHash(u *unit) string {
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(toJSON(workload.Template(u.workload)))))
}

// needsInspection reports whether a unit gets other pods than were checked before, or runs an image with unknown VOLUMEs.
func (d *deployment) needsInspection(u *unit) bool {
	live := d.before[watched.KeyOf(u.workload)]
	config := d.file.Services[u.name()]
	isKept := live != nil && d.NoRecreate
	if config.GetScale() == 0 || isKept {
		return false
	}
	if live == nil || d.recreates(u) || d.remembered.Checked[u.name()] != templateHash(u) {
		return true
	}
	for _, pod := range d.livePods(u) {
		for _, svc := range u.services {
			unknown := func(path string) bool { return !slices.Contains(d.knownVolumes(svc.Name), path) }
			if slices.ContainsFunc(imagevolume.Temporary(workload.Status(pod, svc.Container)), unknown) {
				return true
			}
		}
	}
	return false
}

// livePods returns the pods that run a unit's services now, oldest first. Pods that have ended count only if no other
// pod exists, because an evicted pod stays alongside the pod that has the current data.
func (d *deployment) livePods(u *unit) (pods []*corev1.Pod) {
	s := d.view.Now()
	if live := s[watched.KeyOf(u.workload)]; live != nil {
		pods = workload.Pods(s, live)
	}
	for _, old := range u.predecessors {
		pods = append(pods, workload.Pods(s, old.workload)...)
	}
	if slices.ContainsFunc(pods, podstate.Active) {
		return slices.DeleteFunc(pods, func(pod *corev1.Pod) bool { return !podstate.Active(pod) })
	}
	return slices.DeleteFunc(pods, workload.Terminating)
}

func (d *deployment) inspectAll(parent context.Context, inspections []*inspection) error {
	ctx := parent
	if d.WaitTimeout > 0 {
		var cancel context.CancelFunc
		late := fmt.Errorf("the nodes have not pulled the images after %v: repeat the command, or raise --wait-timeout", d.WaitTimeout)
		ctx, cancel = context.WithTimeoutCause(parent, d.WaitTimeout, late)
		defer cancel()
	}
	group, running := errgroup.WithContext(ctx)
	for _, i := range inspections {
		group.Go(func() error { return d.inspect(running, i) })
	}
	err := group.Wait()
	for _, i := range inspections { // A quota may admit only one more pod.
		if err == nil && len(inspections) > 1 && errors.Is(i.readErr, errRejected) {
			err = d.inspect(ctx, i)
		}
	}
	if name := pullFailure(err); name != "" {
		err = errors.Join(err, d.adviseLocalImage(parent, name))
	}
	return err
}

// rememberVolumes records the result of an inspection. Without a result, the services keep the
// VOLUMEs of their previous images, and those that their pods report.
func (d *deployment) rememberVolumes(i *inspection) {
	for _, svc := range i.unit.services {
		paths := i.volumes[i.imageOf(svc)]
		if i.volumes == nil {
			paths = slices.Clone(d.knownVolumes(svc.Name))
			for _, pod := range d.livePods(i.unit) {
				paths = append(paths, imagevolume.Temporary(workload.Status(pod, svc.Container))...)
			}
			slices.Sort(paths)
		}
		entry := translate.ImageVolumes{Service: svc.Name, Paths: slices.Compact(paths)}
		entry.InMount = slices.DeleteFunc(slices.Clone(entry.Paths), func(path string) bool { return !d.isInMount(i.unit, svc, path) })
		if index := d.indexOfVolumes(svc.Name); index >= 0 {
			d.remembered.Volumes[index] = entry
		} else {
			d.remembered.Volumes = append(d.remembered.Volumes, entry)
		}
	}
	if i.volumes == nil {
		d.Report.Warnf("service %s: its image was not read, so a VOLUME that the Compose file does not list may lose its files: %v",
			i.unit.name(), i.readErr)
	}
}

// isInMount reports whether a service has the files of a VOLUME in the mount above it.
func (d *deployment) isInMount(u *unit, svc workload.Service, path string) bool {
	if len(d.livePods(u)) > 0 {
		place, _ := d.livePlace(u, svc, path)
		return place.Below != ""
	}
	i := d.indexOfVolumes(svc.Name)
	return i >= 0 && slices.Contains(d.remembered.Volumes[i].InMount, path)
}

// livePlace returns where a service's pod has the files of a VOLUME, unless they are in a temporary directory.
func (d *deployment) livePlace(u *unit, svc workload.Service, path string) (imagevolume.Place, bool) {
	pods := d.livePods(u)
	if len(pods) == 0 || slices.Contains(imagevolume.Temporary(workload.Status(pods[0], svc.Container)), path) {
		return imagevolume.Place{}, false
	}
	return imagevolume.Locate(&pods[0].Spec, workload.Container(&pods[0].Spec, svc.Container), path)
}

func (d *deployment) indexOfVolumes(service string) int {
	return slices.IndexFunc(d.remembered.Volumes, func(v translate.ImageVolumes) bool { return v.Service == service })
}

func (d *deployment) knownVolumes(service string) []string {
	if i := d.indexOfVolumes(service); i >= 0 {
		return d.remembered.Volumes[i].Paths
	}
	return nil
}

// warnOfUnimportedImageVolumes reports the data that an import of a named volume omits.
func (d *deployment) warnOfUnimportedImageVolumes() {
	for _, u := range d.units {
		spec := &workload.Template(u.workload).Spec
		for _, svc := range u.services {
			for _, path := range d.knownVolumes(svc.Name) {
				place, _ := imagevolume.Locate(spec, workload.Container(spec, svc.Container), path)
				f := d.fills[place.Name]
				if f != nil && f.tool != "" && place.Below != "" {
					d.Report.Warnf("service %s: the files at %s are not copied, because Docker has them in an anonymous volume and not in %s: "+
						"see \"Copy an anonymous volume\" in docs/how-to/migrate-from-compose.md", svc.Name, path, f)
				}
			}
		}
	}
}
