package pod_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
)

// expectFinding runs a pod, and checks the finding of an event, which is given as "Reason: message". The parsers of
// package cause must agree, except for the names that the message lacks.
func expectFinding(t *testing.T, change func(*rig, *corev1.PodSpec), event string, want finding.Finding) {
	t.Helper()
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.maps["empty"] = &corev1.ConfigMap{}
		r.cluster.secrets["empty"] = &corev1.Secret{}
		p := simple("web", "serve")
		change(r, &p.Spec)
		r.apply(p)
		r.after(3 * time.Second)
		r.cluster.mu.Lock()
		defer r.cluster.mu.Unlock()
		if got := r.cluster.findings[event]; !slices.Equal(got, []finding.Finding{want}) {
			t.Errorf("%s\nattached %+v\nwant     %+v\nevents   %q", event, got, want, r.cluster.events)
		}
	})
	reason, message, _ := strings.Cut(event, ": ")
	parsed := cause.OfEvent(&corev1.Event{InvolvedObject: corev1.ObjectReference{Kind: "Pod"}, Reason: reason, Message: message})
	waiting, isConfig := strings.CutPrefix(message, "Error: ")
	switch {
	case isConfig:
		parsed = cause.OfContainerConfig(waiting)
	case reason == "Failed":
		parsed = cause.OfImagePull("absent", message)
	}
	if parsed.Args.Container == "" {
		want.Args.Container = ""
	}
	if parsed.Subject.Name == "" {
		want.Subject.Name = ""
	}
	if parsed != want {
		t.Errorf("%s\nparsed %+v\nwant   %+v", event, parsed, want)
	}
}

func TestFindingOfAFailedPull(t *testing.T) {
	const name = "docker.io/library/absent:latest"
	expectFinding(t, func(_ *rig, s *corev1.PodSpec) { s.Containers[0].Image = "absent" },
		`Failed: Failed to pull image "absent": failed to pull and unpack image "`+name+`": failed to resolve reference "`+name+`": `+name+`: not found`,
		finding.Finding{Code: finding.ImagePull, Args: finding.Args{Fault: finding.ImageNotFound, Container: "main"}})
}

func TestFindingsOfMissingConfig(t *testing.T) {
	none := corev1.LocalObjectReference{Name: "none"}
	empty := corev1.LocalObjectReference{Name: "empty"}
	items := []corev1.KeyToPath{{Key: "k", Path: "k"}}
	for _, tc := range []struct {
		want                      finding.Finding
		variable                  corev1.EnvVarSource
		volume                    corev1.VolumeProjection
		envMessage, volumeMessage string
	}{{
		want:          finding.Finding{Code: finding.MissingConfigMap, Subject: finding.Subject{Kind: "ConfigMap", Name: "none"}},
		variable:      corev1.EnvVarSource{ConfigMapKeyRef: &corev1.ConfigMapKeySelector{LocalObjectReference: none, Key: "k"}},
		volume:        corev1.VolumeProjection{ConfigMap: &corev1.ConfigMapProjection{LocalObjectReference: none}},
		envMessage:    `configmap "none" not found`,
		volumeMessage: `configmap "none" not found`,
	}, {
		want:          finding.Finding{Code: finding.MissingSecret, Subject: finding.Subject{Kind: "Secret", Name: "none"}},
		variable:      corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{LocalObjectReference: none, Key: "k"}},
		volume:        corev1.VolumeProjection{Secret: &corev1.SecretProjection{LocalObjectReference: none}},
		envMessage:    `secret "none" not found`,
		volumeMessage: `secret "none" not found`,
	}, {
		want:          finding.Finding{Code: finding.MissingKey, Subject: finding.Subject{Kind: "ConfigMap", Name: "empty"}, Args: finding.Args{Key: "k"}},
		variable:      corev1.EnvVarSource{ConfigMapKeyRef: &corev1.ConfigMapKeySelector{LocalObjectReference: empty, Key: "k"}},
		volume:        corev1.VolumeProjection{ConfigMap: &corev1.ConfigMapProjection{LocalObjectReference: empty, Items: items}},
		envMessage:    "couldn't find key k in ConfigMap default/empty",
		volumeMessage: "configmap references non-existent config key: k",
	}, {
		want:          finding.Finding{Code: finding.MissingKey, Subject: finding.Subject{Kind: "Secret", Name: "empty"}, Args: finding.Args{Key: "k"}},
		variable:      corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{LocalObjectReference: empty, Key: "k"}},
		volume:        corev1.VolumeProjection{Secret: &corev1.SecretProjection{LocalObjectReference: empty, Items: items}},
		envMessage:    "couldn't find key k in Secret default/empty",
		volumeMessage: "secret references non-existent secret key: k",
	}} {
		mount := func(_ *rig, s *corev1.PodSpec) {
			s.Volumes = []corev1.Volume{{Name: "v"}}
			s.Volumes[0].Projected = &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{tc.volume}}
		}
		expectFinding(t, mount, `FailedMount: MountVolume.SetUp failed for volume "v" : `+tc.volumeMessage, tc.want)
		read := func(_ *rig, s *corev1.PodSpec) {
			s.Containers[0].Env = []corev1.EnvVar{{Name: "A", ValueFrom: &tc.variable}}
		}
		tc.want.Args.Container = "main"
		expectFinding(t, read, "Failed: Error: "+tc.envMessage, tc.want)
	}
}

func TestFindingsOfInvalidConfig(t *testing.T) {
	const root = "container has runAsNonRoot and image will run as root"
	expectFinding(t, func(_ *rig, s *corev1.PodSpec) {
		s.SecurityContext = &corev1.PodSecurityContext{RunAsNonRoot: new(true)}
	},
		"Failed: Error: "+root+` (pod: "web_default(uid-web)", container: main)`,
		finding.Finding{Code: finding.InvalidConfig, Args: finding.Args{Fault: finding.RunsAsRoot, Container: "main", Detail: root}})
	const unsupported = "this source of an environment variable is not supported"
	expectFinding(t, func(_ *rig, s *corev1.PodSpec) {
		s.Containers[0].Env = []corev1.EnvVar{{ValueFrom: &corev1.EnvVarSource{}}}
	},
		"Failed: Error: "+unsupported,
		finding.Finding{Code: finding.InvalidConfig, Args: finding.Args{Container: "main", Detail: unsupported}})
}

func TestFindingOfAFailedPodNetwork(t *testing.T) {
	fail := func(context.Context) error { return errors.New("no free address") }
	expectFinding(t, func(r *rig, _ *corev1.PodSpec) { r.cluster.onAttach = fail },
		`FailedCreatePodSandBox: Failed to create pod sandbox: setup network for sandbox "uid-web": no free address`,
		finding.Finding{Code: finding.SandboxFailed, Args: finding.Args{Fault: finding.PodNetwork}})
}

func TestFindingsOfAFailedProbe(t *testing.T) {
	failing := func(r *rig, s *corev1.PodSpec) {
		r.runtime.SetReady(false)
		s.Containers[0].LivenessProbe = &corev1.Probe{PeriodSeconds: 1, FailureThreshold: 1}
		s.Containers[0].LivenessProbe.Exec = &corev1.ExecAction{Command: []string{"ready"}}
	}
	expectFinding(t, failing, "Unhealthy: Liveness probe failed: not ready\n",
		finding.Finding{Code: finding.ProbeFailed, Args: finding.Args{Container: "main", Probe: "Liveness", Detail: "not ready"}})
	expectFinding(t, failing, "Killing: Container main failed liveness probe, will be restarted",
		finding.Finding{Code: finding.ProbeFailed, Args: finding.Args{Fault: finding.ContainerStopped, Container: "main", Probe: "Liveness"}})
}
