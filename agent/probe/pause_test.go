package probe_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/probe"
)

func TestAProbeThatFailsDuringAPauseIsRepeatedOnce(t *testing.T) {
	for failures, want := range map[int]string{1: "", 2: probe.Liveness} {
		synctest.Test(t, func(t *testing.T) {
			p := probe.New(probe.Config{
				Container: &corev1.Container{LivenessProbe: &corev1.Probe{InitialDelaySeconds: 5, FailureThreshold: 1}},
				StartedAt: time.Now(), Changed: func() {}, Failed: func(string, error) {},
				AwaitResume: func(context.Context, time.Time) bool { return true },
				Call: func(string) error {
					failures--
					if failures >= 0 {
						return errors.New("timeout")
					}
					return nil
				},
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			p.Run(ctx)
			if p.FailedProbe() != want {
				t.Errorf("the failed probe is %q, want %q", p.FailedProbe(), want)
			}
		})
	}
}
