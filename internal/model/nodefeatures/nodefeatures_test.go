package nodefeatures_test

import (
	"slices"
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
		"a sidecar on an older agent": {sidecar, node(agent, nil), nil},
		"an older agent":              {everything, node(agent, nil), []string{"ContainerRestartRules", "DynamicResourceAllocation", "EnvFiles", "RestartAllContainersOnContainerExits"}},
		"this agent":                  {everything, node(agent, nodefeatures.Declared()), nil},
		"a virtual kubelet":           {everything, node("v1.37.0", nil), []string{"RestartAllContainersOnContainerExits"}},
	} {
		if got := nodefeatures.Missing(nodefeatures.Required(&corev1.Pod{Spec: tc.spec}), tc.node); !slices.Equal(got, tc.want) {
			t.Errorf("%s: lacks %v, want %v", name, got, tc.want)
		}
	}
	compose := &corev1.Pod{}
	compose.Annotations = map[string]string{dockercompat.ContainerOptions: "{}"}
	for kubelet, declared := range map[string][]string{agent: {nodefeatures.VolumeData}, "v1.37.0": nil} {
		if got := nodefeatures.Missing(nodefeatures.Required(compose), node(kubelet, declared)); len(got) != 1 {
			t.Errorf("%s would ignore the Docker annotations, and lacks %v", kubelet, got)
		}
	}
	if !slices.IsSorted(nodefeatures.Declared()) {
		t.Error("the API server rejects declared features that are not sorted")
	}
}
