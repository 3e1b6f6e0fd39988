package containerconfig

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/node/util/sysctl"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/imagefill"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// sharedDir has the pod's shared memory among the pod's volumes, and is not a valid volume name.
const sharedDir = ".shm"

// tmpfsMounts returns the mounts of the option tmpfs, except /dev/shm.
func tmpfsMounts(options dockercompat.Options, image imagefill.Image) (out []runtime.Mount, err error) {
	for _, target := range slices.Sorted(maps.Keys(options.Tmpfs)) {
		if target == dockercompat.SharedMemory {
			continue
		}
		m := tmpfsMount(target, options.Tmpfs[target])
		if !strings.Contains(m.Options, "mode=") { // As in Docker, the tmpfs has the mode of the directory that it hides.
			mode, found, err := image.Mode(target)
			if err != nil {
				return nil, fmt.Errorf("read the mode of %s in the image: %w", target, err)
			}
			if found {
				m.Options = fmt.Sprintf("mode=%04o,%s", mode, m.Options)
			}
		}
		out = append(out, m)
	}
	return out, nil
}

func tmpfsMount(target, options string) runtime.Mount {
	m := runtime.Mount{Container: target, Options: options}
	for _, option := range dockercompat.TmpfsOptions(options) {
		m.ReadOnly = option == "ro" || (m.ReadOnly && option != "rw")
	}
	return m
}

// memoryMounts returns the mount of /dev/shm, which containers share along with their IPC namespace. Without a mount, the
// runtime provides a dedicated /dev/shm.
func (b *Builder) memoryMounts(pod *corev1.Pod, c *corev1.Container, options dockercompat.Options) []runtime.Mount {
	const target = dockercompat.SharedMemory
	own, hasOwn := options.Tmpfs[target]
	others := ipcNeighbours(pod, c)
	switch {
	case hasOwn && (options.PrivateIPC || pod.Spec.HostIPC || len(others) == 0 || podspec.LongRunningContainer(pod, c.Name) == nil):
		return []runtime.Mount{tmpfsMount(target, own)}
	case options.PrivateIPC:
		return nil
	case pod.Spec.HostIPC:
		return []runtime.Mount{{Host: target, Container: target}}
	}
	m := runtime.Mount{Host: filepath.Join(b.VolumesDir(), sharedDir), Container: target, Memory: true}
	m.Renew = options.Restart != nil
	m.SharedWith = others
	for _, user := range ipcUsers(pod) { // Any of them can be the first to start.
		m.Options = cmp.Or(m.Options, dockercompat.OptionsOf(pod.Annotations, user).Tmpfs[target])
	}
	return []runtime.Mount{m}
}

// ipcUsers returns the regular containers and sidecars that are in the pod's IPC namespace.
func ipcUsers(pod *corev1.Pod) (names []string) {
	all, _ := dockercompat.DecodeOptions(pod.Annotations) // No container starts with invalid options.
	for _, c := range podspec.LongRunning(pod) {
		if !all[c.Name].PrivateIPC {
			names = append(names, c.Name)
		}
	}
	return names
}

func ipcNeighbours(pod *corev1.Pod, c *corev1.Container) []string {
	return slices.DeleteFunc(ipcUsers(pod), func(name string) bool { return name == c.Name })
}

// renewsIPC reports whether a container gets a new IPC namespace at each start, as in Docker, so that it finds no System V
// objects of its last run. That is possible if nothing else depends on the pod's namespace.
func renewsIPC(pod *corev1.Pod, c *corev1.Container, options dockercompat.Options) bool {
	if options.Restart == nil || pod.Spec.HostIPC || len(ipcNeighbours(pod, c)) > 0 {
		return false
	}
	sysctls, _ := Sysctls(pod)
	for name := range sysctls {
		if namespace, _, _ := sysctl.GetNamespace(name); namespace == sysctl.IPCNamespace {
			return false
		}
	}
	return true
}
