package volume

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// MakeMountPoint creates a mount point inside a volume. The container runtime does that too, but fails if the
// volume is read-only.
func MakeMountPoint(volume, path string, dir bool) error {
	file, err := openWithin(volume, path, func(parent *os.File, name string, last bool) error {
		if dir || !last {
			return makeDir(parent, name, 0o755)
		}
		fd, err := unix.Openat(int(parent.Fd()), name, unix.O_CREAT|unix.O_EXCL|unix.O_WRONLY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o644)
		if errors.Is(err, unix.EEXIST) {
			return nil
		}
		if err != nil {
			return &os.PathError{Op: "create", Path: name, Err: err}
		}
		return unix.Close(fd)
	})
	if errors.Is(err, errEscapes) {
		return nil // Inside the container, the symlinks may resolve to a path that exists.
	}
	if err != nil {
		return err
	}
	return file.Close()
}

// realDirs returns the directories of a volume that are mount points, or parents of one. They must be real
// directories, not symlinks into the current generation, or the mount would vanish with that generation. A
// mount point without files under it may be for a file, so it is left to MakeMountPoint.
func realDirs(pod *corev1.Pod, volume string, files []file) map[string]bool {
	filled := map[string]bool{}
	for _, f := range files {
		for dir := filepath.Dir(f.path); dir != "."; dir = filepath.Dir(dir) {
			filled[dir] = true
		}
	}
	real := map[string]bool{}
	for _, c := range Containers(pod) {
		for _, m := range c.VolumeMounts {
			// A subPath mounts a part of the current generation. Links out of that part would dangle.
			if m.Name != volume || m.SubPath != "" {
				continue
			}
			for _, below := range mountPaths(pod, &c) {
				point, err := filepath.Rel(filepath.Join("/", m.MountPath), filepath.Join("/", below))
				if err != nil || !filepath.IsLocal(point) {
					continue
				}
				if point != "." && filled[point] {
					real[point] = true
				}
				for dir := filepath.Dir(point); dir != "."; dir = filepath.Dir(dir) {
					real[dir] = true
				}
			}
		}
	}
	return real
}

// Containers returns a pod's init, regular and ephemeral containers.
func Containers(pod *corev1.Pod) []corev1.Container {
	var all []corev1.Container
	all = append(append(all, pod.Spec.InitContainers...), pod.Spec.Containers...)
	for _, e := range pod.Spec.EphemeralContainers {
		all = append(all, corev1.Container(e.EphemeralContainerCommon))
	}
	return all
}

func mountPaths(pod *corev1.Pod, c *corev1.Container) []string {
	paths := slices.Collect(maps.Keys(dockercompat.OptionsOf(pod.Annotations, c.Name).Tmpfs))
	for _, m := range c.VolumeMounts {
		paths = append(paths, m.MountPath)
	}
	return paths
}
