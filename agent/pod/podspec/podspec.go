// Package podspec looks up containers and settings in a pod, for the pod worker and its parts.
package podspec

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/restart"
)

// SystemCritical is the lowest priority of pods that the node never evicts.
const SystemCritical = 2_000_000_000

// Critical reports whether the pod has a system-critical priority.
func Critical(pod *corev1.Pod) bool { return ptr.Deref(pod.Spec.Priority, 0) >= SystemCritical }

// GracePeriod returns how long a pod's containers may take to terminate.
func GracePeriod(pod *corev1.Pod) time.Duration {
	seconds := cmp.Or(pod.DeletionGracePeriodSeconds, pod.Spec.TerminationGracePeriodSeconds)
	return time.Duration(ptr.Deref(seconds, corev1.DefaultTerminationGracePeriodSeconds)) * time.Second
}

// Container finds a regular or init container by name.
func Container(pod *corev1.Pod, name string) *corev1.Container {
	if pod == nil {
		return nil
	}
	for _, list := range [][]corev1.Container{pod.Spec.Containers, pod.Spec.InitContainers} {
		for i := range list {
			if list[i].Name == name {
				return &list[i]
			}
		}
	}
	return nil
}

// IsInit reports whether a name is that of an init container or a sidecar.
func IsInit(pod *corev1.Pod, container string) bool {
	return slices.ContainsFunc(pod.Spec.InitContainers, func(c corev1.Container) bool { return c.Name == container })
}

// LongRunning returns the sidecars and then the regular containers.
func LongRunning(pod *corev1.Pod) (out []*corev1.Container) {
	for i := range pod.Spec.InitContainers {
		if c := &pod.Spec.InitContainers[i]; restart.Sidecar(c) {
			out = append(out, c)
		}
	}
	for i := range pod.Spec.Containers {
		out = append(out, &pod.Spec.Containers[i])
	}
	return out
}

// LongRunningContainer finds a regular container or a sidecar by name.
func LongRunningContainer(pod *corev1.Pod, name string) *corev1.Container {
	c := Container(pod, name)
	if IsInit(pod, name) && !restart.Sidecar(c) {
		return nil
	}
	return c
}

// Ephemeral returns the pod's ephemeral containers as ordinary Containers.
func Ephemeral(spec *corev1.PodSpec) []*corev1.Container {
	var out []*corev1.Container
	for i := range spec.EphemeralContainers {
		out = append(out, (*corev1.Container)(&spec.EphemeralContainers[i].EphemeralContainerCommon))
	}
	return out
}

// RunsAgain reports whether a container is restarted after it exits with code.
func RunsAgain(spec *corev1.PodSpec, c *corev1.Container, code int) bool {
	return restart.On(spec, c, int32(code)) != restart.None
}

// Hash covers the only mutable field that requires a restart: the image. New API fields must not change
// the hash.
func Hash(c *corev1.Container) string {
	b, err := json.Marshal([2]string{c.Name, c.Image})
	if err != nil {
		panic(err) // Strings always marshal.
	}
	h := fnv.New32a()
	h.Write(b)
	return fmt.Sprintf("%08x", h.Sum32())
}

// Status finds a container's status by name.
func Status(all []corev1.ContainerStatus, name string) *corev1.ContainerStatus {
	for i := range all {
		if all[i].Name == name {
			return &all[i]
		}
	}
	return nil
}
