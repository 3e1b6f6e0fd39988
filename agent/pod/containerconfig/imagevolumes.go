package containerconfig

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/imagefill"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/podstate"
)

// maxReported and maxReportedPath bound what an image can put into a pod's status.
const maxReported, maxReportedPath = 64, 1024

// imageMounts prepares the image's VOLUMEs, and returns the mounts of those that need a temporary directory. mounts
// begins with the container's volumeMounts, in their order.
func (b *Builder) imageMounts(ctx context.Context, pod *corev1.Pod, in Instance, mounts []runtime.Mount,
	image imagefill.Image) (out []runtime.Mount, err error) {
	c, dirs := in.Container, map[string]string{}
	if !in.Resumes { // A container that resumes has the mounts with which it was created.
		if err := b.saveHidden(ctx, pod); err != nil {
			return nil, err
		}
	}
	for i, path := range in.Image.Volumes {
		path = filepath.Join("/", path)
		if dirs[path] != "" || slices.ContainsFunc(mounts, func(m runtime.Mount) bool { return m.Container == path }) {
			continue
		}
		stillHides := in.Resumes && b.temporary[c.Name][path] != ""
		if place, ok := imagevolume.Locate(&pod.Spec, c, path); ok && !stillHides {
			above := mounts[slices.IndexFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == place.Mount.MountPath })]
			r := b.fillRequest(pod, in, place.Volume, runtime.Mount{Host: above.Host, Container: path}, image)
			if err := b.Filler.FillBelow(ctx, r, place.Below); err != nil {
				return nil, fmt.Errorf("copy the image's VOLUME %s into volume %q: %w: create the directory with a file in it, "+
					"or mount another volume at that path", path, place.Volume, err)
			}
			continue
		}
		mount, err := b.temporaryMount(ctx, pod, in, i, path, image)
		if err != nil {
			return nil, fmt.Errorf("copy the image's files at %s: %w", path, err)
		}
		out = append(out, mount)
		dirs[path] = mount.Host
	}
	b.setTemporary(c.Name, dirs)
	return out, nil
}

// temporaryMount returns a directory with the files of a VOLUME. A container keeps the directory when it wakes, and
// with Docker's behaviour also when it restarts.
func (b *Builder) temporaryMount(ctx context.Context, pod *corev1.Pod, in Instance, index int, path string,
	image imagefill.Image) (mount runtime.Mount, err error) {
	name := in.Container.Name
	last := b.temporary[name][path]
	mount = runtime.Mount{Host: b.instanceDir(name, in.Attempt, index), Container: path}
	switch {
	case in.KeepsImageVolumes && last != "":
		mount.Host = last
	case in.KeepsImageVolumes && exists(mount.Host):
	case behavesLikeDocker(pod):
		mount.Host, err = b.keep(ctx, name, path, mount.Host, image)
	default:
		return mount, imagefill.Replace(ctx, mount.Host, image, path)
	}
	// Agents before v0.4.0 copied the files with their owners in the user namespace's range.
	var st unix.Stat_t
	mount.Shifted = unix.Stat(mount.Host, &st) == nil && st.Uid > math.MaxUint16
	return mount, err
}

// keep returns the directory that all instances of a container use for a VOLUME. It begins as the previous instance's
// directory, or else as a copy of the image's files, which is prepared in scratch.
func (b *Builder) keep(ctx context.Context, container, path, scratch string, image imagefill.Image) (string, error) {
	kept, source := b.keptDir(container, path), b.temporary[container][path]
	if exists(kept) {
		return kept, nil
	}
	if !exists(source) {
		source = scratch
		if err := imagefill.Replace(ctx, source, image, path); err != nil {
			return "", err
		}
	}
	if err := os.MkdirAll(filepath.Dir(kept), 0o755); err != nil {
		return "", err
	}
	return kept, durable.RenameNoSync(source, kept)
}

// behavesLikeDocker also reads a label, because a Compose service whose options are all defaults has no annotation.
func behavesLikeDocker(pod *corev1.Pod) bool {
	return pod.Annotations[dockercompat.ContainerOptions] != "" || pod.Labels["app.kubernetes.io/managed-by"] == "muster-compose"
}

func (b *Builder) instanceDir(container string, attempt, index int) string {
	return filepath.Join(b.ImageVolumesDir(container, attempt), strconv.Itoa(index))
}

func (b *Builder) keptDir(container, path string) string {
	return filepath.Join(b.KeptImageVolumesDir(container), shortHash(path))
}

func shortHash(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func (b *Builder) setTemporary(container string, dirs map[string]string) {
	if b.temporary == nil {
		b.temporary = map[string]map[string]string{}
	}
	b.temporary[container] = dirs
}

// Inspect records the VOLUMEs and the port of a container that does not start.
func (b *Builder) Inspect(container string, img runtime.Image) {
	dirs := map[string]string{}
	for _, path := range img.Volumes {
		dirs[filepath.Join("/", path)] = ""
	}
	b.setTemporary(container, dirs)
	if b.inspectedPorts == nil {
		b.inspectedPorts = map[string]int32{}
	}
	b.inspectedPorts[container] = img.Port
}

// TemporaryVolumes returns the entries for the volumeMounts of a container's status.
func (b *Builder) TemporaryVolumes(container string) (list []corev1.VolumeMountStatus) {
	for _, path := range slices.Sorted(maps.Keys(b.temporary[container])) {
		if len(list) < maxReported && len(path) <= maxReportedPath {
			list = append(list, corev1.VolumeMountStatus{Name: imagevolume.StatusName, MountPath: path})
		}
	}
	if port := b.inspectedPorts[container]; port > 0 {
		list = append(list, imagevolume.PortStatus(port))
	}
	return list
}

// AdoptImageVolumes finds the temporary directories of the containers that an earlier agent has started. Call it
// before any container is started or stopped. pod is nil for an orphan.
func (b *Builder) AdoptImageVolumes(ctx context.Context, pod *corev1.Pod) error {
	for name, instance := range b.State.Latest() {
		if b.temporary[name] != nil {
			continue
		}
		if runstate.AwaitsRestart(instance) {
			instance, _ = b.State.Previous(instance)
		}
		dirs, err := b.findTemporary(ctx, instance)
		if err != nil {
			return fmt.Errorf("find the VOLUMEs of container %s: %w", name, err)
		}
		b.setTemporary(name, dirs)
		if pod == nil || podstate.Terminal(pod) {
			continue
		}
		if c := podspec.LongRunningContainer(pod, name); c != nil {
			b.warnOfHidden(pod, c)
		}
	}
	return nil
}

func (b *Builder) findTemporary(ctx context.Context, instance runtime.Container) (map[string]string, error) {
	dirs, name := map[string]string{}, instance.Name
	if name == "" || (!exists(b.ImageVolumesDir(name, instance.Attempt)) && !exists(b.KeptImageVolumesDir(name))) {
		return dirs, nil
	}
	img, err := b.Images.Image(ctx, instance.ImageID)
	if err != nil { // An imported image has only its tag.
		img, err = b.Images.Image(ctx, instance.ImageRef)
	}
	if errors.Is(err, runtime.ErrNotFound) {
		return dirs, nil
	}
	for i, path := range img.Volumes {
		path = filepath.Join("/", path)
		for _, dir := range []string{b.instanceDir(name, instance.Attempt, i), b.keptDir(name, path)} {
			if exists(dir) {
				dirs[path] = dir
			}
		}
	}
	return dirs, err
}
