package containerconfig

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/runtime"
)

func TestAppArmorProfile(t *testing.T) {
	own := &corev1.AppArmorProfile{Type: corev1.AppArmorProfileTypeLocalhost, LocalhostProfile: new("strict")}
	pods := &corev1.AppArmorProfile{Type: corev1.AppArmorProfileTypeRuntimeDefault}
	for name, tc := range map[string]struct {
		own        *corev1.AppArmorProfile
		annotation string
		pods       *corev1.AppArmorProfile
		want       string
	}{
		"none":                     {nil, "", nil, ""},
		"the pod's":                {nil, "", pods, "runtime/default"},
		"the annotation before it": {nil, "unconfined", pods, "unconfined"},
		"the container's first":    {own, "unconfined", pods, "localhost/strict"},
		"unconfined":               {&corev1.AppArmorProfile{Type: corev1.AppArmorProfileTypeUnconfined}, "", pods, "unconfined"},
	} {
		c := corev1.Container{Name: "main", SecurityContext: &corev1.SecurityContext{AppArmorProfile: tc.own}}
		p := &corev1.Pod{Spec: corev1.PodSpec{SecurityContext: &corev1.PodSecurityContext{AppArmorProfile: tc.pods}}}
		if tc.annotation != "" {
			p.ObjectMeta = metav1.ObjectMeta{Annotations: map[string]string{"container.apparmor.security.beta.kubernetes.io/main": tc.annotation}}
		}
		if got := appArmorProfile(p, &c); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

func TestSeccompProfiles(t *testing.T) {
	b := &Builder{SeccompDir: "/profiles"}
	file, above := "operator/web.json", "../web.json"
	for name, tc := range map[string]struct {
		profile *corev1.SeccompProfile
		want    string
		refused bool
	}{
		"none":         {nil, "", false},
		"the default":  {&corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}, "", false},
		"no filter":    {&corev1.SeccompProfile{Type: corev1.SeccompProfileTypeUnconfined}, runtime.SeccompUnconfined, false},
		"a file":       {&corev1.SeccompProfile{Type: corev1.SeccompProfileTypeLocalhost, LocalhostProfile: &file}, "/profiles/operator/web.json", false},
		"a file above": {&corev1.SeccompProfile{Type: corev1.SeccompProfileTypeLocalhost, LocalhostProfile: &above}, "", true},
		"no file":      {&corev1.SeccompProfile{Type: corev1.SeccompProfileTypeLocalhost}, "", true},
	} {
		if got, err := b.seccomp(tc.profile); got != tc.want || (err != nil) != tc.refused {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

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

func TestSeccompDefaultOff(t *testing.T) {
	b := &Builder{NoSeccompDefault: func() bool { return true }}
	for want, profile := range map[string]*corev1.SeccompProfile{runtime.SeccompUnconfined: nil, "": {Type: corev1.SeccompProfileTypeRuntimeDefault}} {
		if got, err := b.seccomp(profile); got != want || err != nil {
			t.Errorf("%v: got %q, %v, want %q", profile, got, err, want)
		}
	}
}
