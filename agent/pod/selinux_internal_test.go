package pod

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestRequestsSELinuxLabel(t *testing.T) {
	empty, level := &corev1.SELinuxOptions{}, &corev1.SELinuxOptions{Level: "s0"}
	for name, test := range map[string]struct {
		pod, container *corev1.SELinuxOptions
		want           bool
	}{
		"none":                            {nil, nil, false},
		"empty":                           {empty, empty, false},
		"the pod's":                       {level, nil, true},
		"the container's":                 {empty, level, true},
		"empty options replace the pod's": {level, empty, false},
	} {
		pod := &corev1.Pod{Spec: corev1.PodSpec{SecurityContext: &corev1.PodSecurityContext{SELinuxOptions: test.pod}}}
		c := &corev1.Container{SecurityContext: &corev1.SecurityContext{SELinuxOptions: test.container}}
		if got := requestsLabel(pod, c); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
