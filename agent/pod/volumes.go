package pod

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/resources"
	"github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/agent/volume/driver"
)

func (w *worker) prepareFiles(ctx context.Context, pod *corev1.Pod, starting bool) error {
	if err := os.MkdirAll(w.Dir, 0o750); err != nil {
		return err
	}
	if err := w.writeNetworkFiles(pod, starting); err != nil {
		return err
	}
	if w.volumes == nil {
		w.exposeEmptyDirs(ctx, pod)
	}
	paths, err := volume.Make(ctx, w.VolumesDir(), pod, w.volumeSource())
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		w.Event(pod, corev1.EventTypeWarning, "FailedMount", "%v", err)
		if errors.Is(err, driver.ErrDiscarded) && !w.state.Running() {
			// The pod can never start, and the PVC cannot be deleted while the pod waits for it.
			w.evict(Eviction{Message: "The data of a volume is gone from this node, and its PVC is being deleted.", Disrupts: true})
		}
		if errors.Is(err, driver.ErrAttachLimit) && !w.state.Running() {
			// The pod's controller replaces it, and the scheduler then knows the node's lower limit.
			w.failure = &failure{reason: "VolumeAttachmentLimitExceeded", message: "Pod was rejected: " + err.Error(), rejected: true}
			w.poke()
		}
		// Keep using the volumes that were set up before.
		for name, path := range w.volumes {
			if _, ok := paths[name]; !ok {
				paths[name] = path
			}
		}
		if len(paths) < len(pod.Spec.Volumes) {
			return err
		}
	}
	w.recordSigners()
	if w.volumes == nil {
		w.expose(pod, paths)
	}
	w.volumes, w.volumesAt, w.references.settled = paths, time.Now(), true
	return nil
}

// RetryVolumes syncs a pod whose volume has been mounted or unmounted in the background.
func (m *Manager) RetryVolumes(podUID string) { m.wake(podUID) }

// expose mounts the volumes that hold the pod's data in kubelet's directory. The pod does not depend
// on those mounts, so it starts even if they fail.
func (w *worker) expose(pod *corev1.Pod, paths map[string]string) {
	w.exposePaths(pod, paths)
	w.exposed = true
}

// exposeEmptyDirs runs before a CSI driver is called. Drivers such as Cloud Storage FUSE's create a socket for the
// pod's sidecar at kubelet's path of an emptyDir, and a later mount would hide the socket.
func (w *worker) exposeEmptyDirs(ctx context.Context, pod *corev1.Pod) {
	if !slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
		return v.CSI != nil || v.PersistentVolumeClaim != nil || v.Ephemeral != nil
	}) {
		return
	}
	part := *pod
	part.Spec.Volumes = slices.DeleteFunc(slices.Clone(pod.Spec.Volumes), func(v corev1.Volume) bool { return v.EmptyDir == nil })
	// The caller sets up these volumes again, and reports the errors.
	if paths, _ := volume.Make(ctx, w.VolumesDir(), &part, w.volumeSource()); len(paths) > 0 {
		w.exposePaths(pod, paths)
	}
}

func (w *worker) exposePaths(pod *corev1.Pod, paths map[string]string) {
	mounts := map[string]string{}
	for i := range pod.Spec.Volumes {
		v := &pod.Spec.Volumes[i]
		at := w.cfg.Volumes.KubeletPath(w.UID, v.Name)
		if v.EmptyDir != nil {
			at = filepath.Join("kubernetes.io~empty-dir", v.Name)
		}
		if at != "" && paths[v.Name] != "" {
			mounts[at] = paths[v.Name]
		}
	}
	if err := w.cfg.KubeletPods.Expose(w.UID, mounts); err != nil {
		w.Event(pod, corev1.EventTypeWarning, "FailedExposeVolumes", "Backup tools will not find this pod's volumes: %v", err)
	}
}

// volumesDue returns the delay before projected volumes are refreshed, or 0 if the pod has none.
func (w *worker) volumesDue(pod *corev1.Pod) time.Duration {
	for i := range pod.Spec.Volumes {
		v := &pod.Spec.Volumes[i]
		if v.ConfigMap != nil || v.Secret != nil || v.Projected != nil || v.DownwardAPI != nil {
			return max(time.Second, volumeInterval-time.Since(w.volumesAt))
		}
	}
	return 0
}

// volumeSource lets volumes read the cluster and the pod.
func (w *worker) volumeSource() volume.Source { return source{w, w.references} }

type source struct {
	*worker
	*references
}

// Mount implements volume.Source.
func (s source) Mount(ctx context.Context, pod *corev1.Pod, v *corev1.Volume) (string, error) {
	if v.Image != nil && s.volumes[v.Name] == "" {
		if err := s.pullVolume(ctx, pod, v); err != nil {
			return "", err
		}
	}
	select {
	case <-s.m.synced: // Until then it is unknown which pods were deleted.
	case <-ctx.Done():
		return "", ctx.Err()
	}
	return s.cfg.Volumes.Mount(ctx, pod, v)
}

// pullVolume pulls the image of an image volume, like that of a container.
func (w *worker) pullVolume(ctx context.Context, pod *corev1.Pod, v *corev1.Volume) error {
	keyring, err := w.keyring(ctx, pod)
	if err != nil {
		return err
	}
	c := &corev1.Container{Name: "volume " + v.Name, Image: v.Image.Reference, ImagePullPolicy: v.Image.PullPolicy}
	_, err = w.m.puller.Ensure(ctx, w.UID, c, keyring, w.imageEvents(pod, c))
	return err
}

// Memory implements volume.Source.
func (s source) Memory(pod *corev1.Pod) int64 {
	node := s.cfg.Allocatable.Memory().Value()
	if limit := resources.OfPod(pod).MemoryBytes; limit > 0 && (limit < node || node == 0) {
		return limit
	}
	return node
}
