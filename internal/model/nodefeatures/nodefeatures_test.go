package nodefeatures_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/version"
)

func TestMissing(t *testing.T) {
	node := func(kubelet string, features []string) *corev1.Node {
		return &corev1.Node{Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{KubeletVersion: kubelet}, DeclaredFeatures: features}}
	}
	agent := version.Kubernetes(version.Version)
	sidecar := corev1.PodSpec{InitContainers: []corev1.Container{{RestartPolicy: new(corev1.ContainerRestartPolicyAlways)}}}
	everything := *sidecar.DeepCopy()
	everything.InitContainers[0].RestartPolicyRules = []corev1.ContainerRestartRule{{Action: corev1.ContainerRestartRuleActionRestartAllContainers}}
	everything.ResourceClaims = []corev1.PodResourceClaim{{Name: "gpu"}}
	everything.InitContainers[0].Env = []corev1.EnvVar{{ValueFrom: &corev1.EnvVarSource{FileKeyRef: &corev1.FileKeySelector{}}}}
	for name, tc := range map[string]struct {
		spec corev1.PodSpec
		node *corev1.Node
		want []string
	}{
		"a sidecar on a kubelet": {sidecar, node("v1.37.0", nil), nil},
		"this agent":             {everything, node(agent, nodefeatures.Declared()), nil},
		"a virtual kubelet":      {everything, node("v1.37.0", nil), []string{"RestartAllContainersOnContainerExits"}},
	} {
		if got := nodefeatures.Missing(nodefeatures.Required(&corev1.Pod{Spec: tc.spec}), tc.node); !slices.Equal(got, tc.want) {
			t.Errorf("%s: lacks %v, want %v", name, got, tc.want)
		}
	}
	compose := &corev1.Pod{}
	compose.Annotations = map[string]string{dockercompat.ContainerOptions: "{}"}
	if got := nodefeatures.Missing(nodefeatures.Required(compose), node("v1.37.0", nil)); len(got) != 1 {
		t.Errorf("a kubelet would ignore the Docker annotations, and lacks %v", got)
	}
	if !slices.IsSorted(nodefeatures.Declared()) {
		t.Error("the API server rejects declared features that are not sorted")
	}
}

func TestLevel(t *testing.T) {
	const ofV060 = "ContainerRestartRules DynamicResourceAllocation EnvFiles InPlacePodLevelResourcesVerticalScaling " +
		"InPlacePodVerticalScalingInitContainers MusterDockerCompat MusterLevel4 MusterLevel5 MusterLevel6 MusterVolumeData " +
		"RestartAllContainersOnContainerExits UserNamespacesSharedPID"
	for feature := range strings.FieldsSeq(ofV060) {
		if !slices.Contains(nodefeatures.Declared(), feature) {
			t.Errorf("the agent does not declare %s, which servers of v0.6.0 read", feature)
		}
	}
	for _, c := range []struct {
		version  string
		declared []string
		want     uint32
	}{
		{"v1.37.0", nil, 0},
		{"v1.37.0+simulated", nodefeatures.Declared(), 0},
		{version.Kubernetes("v0.1.0"), nil, 5},
		{version.Kubernetes("v0.5.0"), []string{"MusterLevel4", "MusterLevel5"}, 5},
		{version.Kubernetes("v0.6.0"), strings.Fields(ofV060), 6},
		{version.Kubernetes(version.Version), nodefeatures.Declared(), 7},
	} {
		node := &corev1.Node{}
		node.Status.NodeInfo.KubeletVersion = c.version
		node.Status.DeclaredFeatures = c.declared
		if got := nodefeatures.Level(node); got != c.want || nodefeatures.Outdated(node) != (c.want == 5) {
			t.Errorf("%s has level %d, want %d", c.version, got, c.want)
		}
	}
}
