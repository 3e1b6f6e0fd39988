package endpointslice_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestNotReadyFallback(t *testing.T) {
	svc := service(func(s *corev1.Service) { s.Annotations = map[string]string{dockercompat.NotReadyFallback: "true"} })
	runs := func(p *corev1.Pod) {
		p.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
	}
	lost := func(p *corev1.Pod) { p.Spec.NodeName = "dead" }
	starting := pod(2, runs, notReady)
	for name, tc := range map[string]struct {
		svc   *corev1.Service
		other *corev1.Pod
		want  string // the ready endpoints
	}{
		"no annotation":              {service(), pod(1, runs, notReady), ""},
		"none is ready":              {svc, pod(1, runs, notReady), "p0001 p0002"},
		"one is ready":               {svc, pod(1, runs), "p0001"},
		"a terminating pod serves":   {svc, pod(1, runs, ending), ""},
		"that pod no longer serves":  {svc, pod(1, runs, ending, notReady), "p0002"},
		"a container is not running": {svc, pod(1, notReady), "p0002"},
		"the ready pod's node died":  {svc, pod(1, runs, lost), "p0002"},
	} {
		var ready []string
		for _, e := range decide(tc.svc, []*corev1.Pod{tc.other, starting}, nil).Create[0].Endpoints {
			if *e.Conditions.Ready {
				ready = append(ready, e.TargetRef.Name)
			}
			if e.TargetRef.Name == starting.Name && *e.Conditions.Serving {
				t.Errorf("%s: the pod that is not ready is serving", name)
			}
		}
		if got := strings.Join(ready, " "); got != tc.want {
			t.Errorf("%s: %q are ready, want %q", name, got, tc.want)
		}
	}
}
