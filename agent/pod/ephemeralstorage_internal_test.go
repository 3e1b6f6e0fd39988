package pod

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/linux/safedir"
)

func TestEphemeralStorageLimits(t *testing.T) {
	const two = `{containers: [
		{name: a, resources: {limits: {ephemeral-storage: 4Ki}}},
		{name: b, resources: {limits: {ephemeral-storage: 2Ki}}}],
		volumes: [{name: v, emptyDir: {sizeLimit: 3Ki}}, {name: w, emptyDir: {}}]}`
	const half = `{containers: [{name: a, resources: {limits: {ephemeral-storage: 4Ki}}}, {name: b}]}`
	const inits = `{containers: [{name: a, resources: {limits: {ephemeral-storage: 4Ki}}}], initContainers: [
		{name: d, resources: {limits: {ephemeral-storage: 5Ki}}},
		{name: i, resources: {limits: {ephemeral-storage: 1Ki}}},
		{name: s, restartPolicy: Always, resources: {limits: {ephemeral-storage: 2Ki}}}]}`
	sizes := func(names string, all ...int64) map[string]safedir.Size {
		out := map[string]safedir.Size{}
		for i, name := range names {
			out[string(name)] = safedir.Size{Bytes: all[i] << 10}
		}
		return out
	}
	for _, c := range []struct {
		name, spec string
		used       Disk
		want       string
	}{
		{"nothing", two, Disk{}, ""},
		{"at the limits", two, Disk{Layers: sizes("ab", 1, 1), Logs: sizes("ab", 1, 0), Volumes: sizes("vw", 3, 0)}, ""},
		{"a volume first", two, Disk{Layers: sizes("ab", 9, 9), Volumes: sizes("v", 4)}, `Usage of EmptyDir volume "v" exceeds the limit "3Ki". `},
		{"all together", two, Disk{Layers: sizes("ab", 1, 1), Logs: sizes("ab", 1, 1), Volumes: sizes("w", 3)},
			"Pod ephemeral local storage usage exceeds the total limit of containers 6Ki. "},
		{"one container", two, Disk{Layers: sizes("b", 2), Logs: sizes("b", 1)}, `Container b exceeded its local ephemeral storage limit "2Ki". `},
		{"one container's limit is the pod's", half, Disk{Layers: sizes("b", 5)}, "Pod ephemeral local storage usage exceeds the total limit of containers 4Ki. "},
		{"a sidecar", inits, Disk{Layers: sizes("s", 3)}, `Container s exceeded its local ephemeral storage limit "2Ki". `},
		{"an init container has the pod's limit", inits, Disk{Layers: sizes("i", 6)}, ""},
		{"an init container above the pod's limit", inits, Disk{Layers: sizes("i", 7)}, "Pod ephemeral local storage usage exceeds the total limit of containers 6Ki. "},
		{"a completed init container", inits, Disk{Layers: sizes("das", 5, 4, 2)}, ""},
		{"no limit", `{containers: [{name: a}], volumes: [{name: v, emptyDir: {}}]}`, Disk{Layers: sizes("a", 99), Volumes: sizes("v", 99)}, ""},
	} {
		var pod corev1.Pod
		if err := yaml.Unmarshal([]byte(c.spec), &pod.Spec); err != nil {
			t.Fatal(err)
		}
		pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{Name: "d", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}}}
		if got := exceeded(&pod, c.used); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
