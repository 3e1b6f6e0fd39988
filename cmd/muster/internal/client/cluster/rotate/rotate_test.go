package rotate_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/rotate"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
)

func TestFollow(t *testing.T) {
	type status = rotationv1.StatusResponse
	const ca, trust, ready = rotationv1.Key_KEY_CA, rotationv1.Phase_PHASE_TRUST, rotationv1.Phase_PHASE_READY
	behind := []*rotationv1.Straggler{{Name: "node/slow", Problem: "disk\nfull"}, {Name: "node/off", Skipped: true}}
	waits, ended := &status{Key: ca, Phase: trust, Behind: behind}, &status{}
	for name, test := range map[string]struct {
		// first is the answer for a time, and then the one after it; nil is none.
		first     *status
		lasts     time.Duration
		then      *status
		once, not string
	}{
		"a short wait":          {waits, 5 * time.Second, ended, "trust: machines accept", "Waiting"},
		"a long wait":           {waits, time.Minute, ended, `node/slow: "disk\nfull"`, "node/off"},
		"the operator's move":   {waits, time.Second, &status{Key: ca, Phase: ready}, "Both CAs are trusted", "Rotated"},
		"it is being finished":  {&status{Key: ca, Phase: ready, Finishing: true}, time.Minute, ended, "Rotated the CA", "Both CAs"},
		"a server restarts":     {nil, 30 * time.Second, ended, "Rotated the CA", "no answer"},
		"the servers stay away": {waits, time.Second, nil, "no answer; the rotation continues", "Rotated"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			begun := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			err := rotate.Follow(ctx, &out, rotate.KeyOf(ca), func(context.Context) (*status, error) {
				if s := map[bool]*status{true: test.first, false: test.then}[time.Since(begun) < test.lasts]; s != nil {
					return s, nil
				}
				return nil, errors.New("no answer")
			})
			said := fmt.Sprintln(out.String(), err)
			if (err == nil) != (test.then != nil) || strings.Count(said, test.once) != 1 || strings.Contains(said, test.not) {
				t.Errorf("%s: want %q once, and no %q:\n%s", name, test.once, test.not, said)
			}
		})
	}
}

func TestPodsThatMayNeedARestart(t *testing.T) {
	published := time.Unix(1e9, 0)
	since := func(d time.Duration) []corev1.ContainerStatus {
		return []corev1.ContainerStatus{{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(published.Add(d))}}}}
	}
	for name, test := range map[string]struct {
		change func(*corev1.Pod)
		want   bool
	}{
		"older":         {func(*corev1.Pod) {}, true},
		"newer":         {func(p *corev1.Pod) { p.Status.ContainerStatuses = since(time.Second) }, false},
		"older sidecar": {func(p *corev1.Pod) { p.Status = corev1.PodStatus{InitContainerStatuses: since(-time.Hour)} }, true},
		"not running":   {func(p *corev1.Pod) { p.Status.ContainerStatuses[0].State.Running = nil }, false},
		"no token":      {func(p *corev1.Pod) { p.Spec.Volumes = nil }, false},
		"a proxy":       {func(p *corev1.Pod) { p.Namespace = ingressconfig.Namespace }, false},
	} {
		token := &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{{ServiceAccountToken: &corev1.ServiceAccountTokenProjection{}}}}
		pod := &corev1.Pod{
			Namespace: "default", Name: "web",
			Spec:   corev1.PodSpec{Volumes: []corev1.Volume{{Projected: token}}},
			Status: corev1.PodStatus{ContainerStatuses: since(-time.Second)},
		}
		test.change(pod)
		var out strings.Builder
		rotate.Warn(&out, &rotationv1.StatusResponse{Key: rotationv1.Key_KEY_CA, Since: timestamppb.New(published)}, []*corev1.Pod{pod})
		if strings.Contains(out.String(), "/web") != test.want {
			t.Errorf("%s:\n%s", name, &out)
		}
	}
}
