package resources

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/agent/runtime"
)

func TestPodResources(t *testing.T) {
	const mib = 1 << 20
	for name, tc := range map[string]struct {
		spec       string
		pod, first runtime.Resources
	}{
		"of the containers": {
			"containers: [{name: a, resources: {requests: {cpu: 500m}, limits: {cpu: 1, memory: 64Mi}}}, {name: b, resources: {requests: {cpu: 500m}, limits: {cpu: 1}}}]",
			runtime.Resources{CPUShares: 1024, CPUQuotaUS: 200_000},
			runtime.Resources{CPUShares: 512, CPUQuotaUS: 100_000, MemoryBytes: 64 * mib},
		},
		"with overhead": {
			"{overhead: {cpu: 250m, memory: 16Mi}, containers: [{name: a, resources: {requests: {cpu: 250m}, limits: {memory: 64Mi}}}]}",
			runtime.Resources{CPUShares: 512, MemoryBytes: 80 * mib},
			runtime.Resources{CPUShares: 256, MemoryBytes: 64 * mib},
		},
		"of the pod, for containers without": {
			"{resources: {requests: {cpu: 1}, limits: {cpu: 2, memory: 128Mi}}, containers: [{name: a}, {name: b, resources: {limits: {memory: 64Mi}}}]}",
			runtime.Resources{CPUShares: 1024, CPUQuotaUS: 200_000, MemoryBytes: 128 * mib},
			runtime.Resources{CPUShares: 2048, CPUQuotaUS: 200_000, MemoryBytes: 128 * mib},
		},
	} {
		pod := &corev1.Pod{}
		if err := yaml.UnmarshalStrict([]byte(tc.spec), &pod.Spec); err != nil {
			t.Fatal(err)
		}
		if got := OfPod(pod); got != tc.pod {
			t.Errorf("%s: the pod has %+v, want %+v", name, got, tc.pod)
		}
		if got := OfContainer(pod, &pod.Spec.Containers[0]); got != tc.first {
			t.Errorf("%s: its first container has %+v, want %+v", name, got, tc.first)
		}
	}
}

func TestOOMScore(t *testing.T) {
	const gib = 1 << 30
	for name, tc := range map[string]struct {
		spec string
		want int // of the first container, or init container
	}{
		"no request":                {"containers: [{name: a}]", 1000},
		"a tenth of the memory":     {"containers: [{name: a, resources: {requests: {memory: 1Gi}}}]", 900},
		"guaranteed":                {"containers: [{name: a, resources: {requests: {cpu: 1, memory: 1Gi}, limits: {cpu: 1, memory: 1Gi}}}]", -997},
		"pod-level request":         {"{resources: {requests: {memory: 4Gi}}, containers: [{name: a, resources: {requests: {memory: 1Gi}}}, {name: b, resources: {requests: {memory: 1Gi}}}]}", 800},
		"node-critical":             {"{priorityClassName: system-node-critical, priority: 2000001000, containers: [{name: a}]}", -997},
		"cluster-critical":          {"{priorityClassName: system-cluster-critical, priority: 2000000000, containers: [{name: a}]}", 1000},
		"sidecar without a request": {"{initContainers: [{name: s, restartPolicy: Always}], containers: [{name: a, resources: {requests: {memory: 3Gi}}}, {name: b, resources: {requests: {memory: 2Gi}}}]}", 800},
		"init container":            {"{initContainers: [{name: s}], containers: [{name: a, resources: {requests: {memory: 3Gi}}}]}", 999},
	} {
		pod := &corev1.Pod{}
		if err := yaml.UnmarshalStrict([]byte(tc.spec), &pod.Spec); err != nil {
			t.Fatal(err)
		}
		first := &append(pod.Spec.InitContainers, pod.Spec.Containers...)[0]
		if got := OOMScoreAdj(pod, first, 10*gib); got != tc.want {
			t.Errorf("%s: %d, want %d", name, got, tc.want)
		}
	}
}

func TestQoSCgroup(t *testing.T) {
	for _, test := range []struct {
		parent string
		class  corev1.PodQOSClass
		want   string
	}{
		{"/muster", corev1.PodQOSGuaranteed, "/muster/kubepods"},
		{"muster/", corev1.PodQOSBurstable, "/muster/kubepods/burstable"},
		{"/kubepods", corev1.PodQOSBestEffort, "/kubepods/besteffort"},
	} {
		if got := ParentCgroup(test.parent, &corev1.Pod{Status: corev1.PodStatus{QOSClass: test.class}}); got != test.want {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}
