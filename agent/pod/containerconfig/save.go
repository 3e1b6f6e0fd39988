package containerconfig

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/imagefill"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/podstate"
)

// SaveImageVolumes moves the temporary directories of a stopped pod into the volumes that have a place for them. It
// must precede whatever lets the pod's successor start. pod is nil for an orphan.
func (b *Builder) SaveImageVolumes(ctx context.Context, pod *corev1.Pod) error {
	if pod == nil {
		return nil
	}
	err := b.handOver(ctx, pod)
	if err == nil && !podstate.Terminal(pod) { // A pod that has ended earlier has left its volumes to newer pods.
		err = b.saveHidden(ctx, pod)
	}
	if err != nil && ctx.Err() == nil {
		b.Event(pod, corev1.EventTypeWarning, "FailedMoveImageVolume", "The files of an image's VOLUME are still only in this pod: %v", err)
	}
	return err
}

// hidden returns the places that a container's temporary directories hide, by path. Only agents before v0.5.0
// have mounted such directories.
func (b *Builder) hidden(pod *corev1.Pod, c *corev1.Container) map[string]imagevolume.Place {
	places := map[string]imagevolume.Place{}
	for path, dir := range b.temporary[c.Name] {
		if place, ok := imagevolume.Locate(&pod.Spec, c, path); ok && dir != "" {
			places[path] = place
		}
	}
	return places
}

func (b *Builder) warnOfHidden(pod *corev1.Pod, c *corev1.Container) {
	for path, place := range b.hidden(pod, c) {
		b.Event(pod, corev1.EventTypeWarning, "ImageVolumeHidesVolume", "The files at %s in container %s are not in volume %q yet, "+
			"so backups omit them. Scale the workload to 0 and back: the agent moves the files when the container stops", path, c.Name, place.Volume)
	}
}

// saveHidden moves the temporary directories of all stopped containers into the volumes that they hide. The directories
// of init containers have no data that the application has seen.
func (b *Builder) saveHidden(ctx context.Context, pod *corev1.Pod) error {
	for _, c := range podspec.LongRunning(pod) {
		places := b.hidden(pod, c)
		if len(places) == 0 || b.State.Latest()[c.Name].State == runtime.Running {
			continue
		}
		for _, path := range slices.Sorted(maps.Keys(places)) { // An outer directory has the mount point of an inner one.
			if err := b.save(ctx, pod, c, path, places[path]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *Builder) save(ctx context.Context, pod *corev1.Pod, c *corev1.Container, path string, place imagevolume.Place) error {
	vars, err := b.Environment(ctx, pod, c, true)
	if err != nil {
		return err
	}
	sub, err := subPath(place.Mount, vars)
	if err != nil {
		return err
	}
	// Programs outside the cluster may use a host path or an NFS export, so only a PVC's directories are ever renamed.
	m := imagefill.Move{Dir: place.Path, Below: filepath.Join(sub, place.Below), Displaces: place.Kind == poddata.Claim}
	if place.Kind != poddata.HostPath { // An agent that has just started may not have set up the volumes.
		i := slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == place.Volume })
		if m.Dir, err = b.Volumes.Mount(ctx, pod, &pod.Spec.Volumes[i]); err != nil {
			return fmt.Errorf("mount volume %q: %w", place.Volume, err)
		}
	}
	return b.move(ctx, pod, c.Name, path, fmt.Sprintf("volume %q", place.Volume), m)
}

// handOver moves the temporary directories that the pod's annotation lists. A node may read only the PVCs of its own
// volumes and pods.
func (b *Builder) handOver(ctx context.Context, pod *corev1.Pod) error {
	handovers, err := imagevolume.Handovers(pod)
	if err != nil { // A retry cannot succeed, and would keep the pod terminating forever.
		b.Event(pod, corev1.EventTypeWarning, "FailedMoveImageVolume", "Ignoring an invalid request to move an image's VOLUME: %v", err)
		return nil
	}
	for _, h := range handovers {
		if b.temporary[h.Container][h.Path] == "" {
			continue
		}
		borrower := pod.DeepCopy()
		borrower.Spec.SecurityContext = nil // The pod's fsGroup does not apply to the PVC.
		v := &corev1.Volume{Name: "handover_" + shortHash(h.Claim)}
		v.PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{ClaimName: h.Claim}
		dir, err := b.Volumes.Mount(ctx, borrower, v)
		switch {
		case apierrors.IsNotFound(err), apierrors.IsForbidden(err):
			b.Event(pod, corev1.EventTypeWarning, "FailedMoveImageVolume",
				"The files at %s in container %s end with this pod, because PVC %s has no volume on this node", h.Path, h.Container, h.Claim)
			continue
		case err != nil:
			return fmt.Errorf("mount PVC %s: %w", h.Claim, err)
		}
		if err := b.move(ctx, pod, h.Container, h.Path, "PVC "+h.Claim, imagefill.Move{Dir: dir, Below: h.SubPath}); err != nil {
			return err
		}
	}
	return nil
}

// move moves the temporary directory at a container's path. target names the volume.
func (b *Builder) move(ctx context.Context, pod *corev1.Pod, container, path, target string, m imagefill.Move) error {
	m.Source = b.temporary[container][path]
	conflict, err := b.Filler.Move(ctx, m)
	what := fmt.Sprintf("the files at %s in container %s into %s", path, container, target)
	switch {
	case err != nil:
		return fmt.Errorf("move %s: %w", what, err)
	case conflict.Diverted != "":
		b.Event(pod, corev1.EventTypeWarning, "ImageVolumeConflict",
			"Moved %s as the directory %s, because their place has other files. Containers now use those other files", what, conflict.Diverted)
	case conflict.Displaced != "":
		b.Event(pod, corev1.EventTypeNormal, "ImageVolumeMoved",
			"Moved %s. The directory that the image's VOLUME had hidden is now %s", what, conflict.Displaced)
	default:
		b.Event(pod, corev1.EventTypeNormal, "ImageVolumeMoved", "Moved %s", what)
	}
	delete(b.temporary[container], path)
	return nil
}
