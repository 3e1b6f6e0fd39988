package redeploy

import (
	"cmp"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/rollback"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

// CheckRollout enables checked rollouts for a Deployment or DaemonSet that does not configure them, if a rollback is safe.
func CheckRollout(m *manifest.Manifest) error {
	if m.Group != appsv1.GroupName {
		return nil
	}
	next, _ := prune.Decode(m.JSON) // The server reports an invalid manifest.
	if next.Template() == nil {
		return nil
	}
	update := rollback.Update{Next: next, RecreateIsIncompatible: true}
	for name, value := range update.Checks(rollback.Observation, readyTimeout(next)) {
		if err := m.Annotate(name, value); err != nil {
			return err
		}
	}
	return nil
}

// readyTimeout gives a new pod as much time to start as its manifest does.
func readyTimeout(w prune.Object) time.Duration {
	if d, ok := w.Object.(*appsv1.Deployment); ok && d.Spec.ProgressDeadlineSeconds != nil {
		return seconds(*d.Spec.ProgressDeadlineSeconds)
	}
	timeout := rollback.ReadyTimeout
	spec := w.Template().Spec
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		timeout += startupTime(c)
	}
	return timeout
}

func startupTime(c corev1.Container) (longest time.Duration) {
	for _, probe := range []*corev1.Probe{c.StartupProbe, c.ReadinessProbe, c.LivenessProbe} {
		if probe != nil {
			longest = max(longest, seconds(probe.InitialDelaySeconds))
		}
	}
	if probe := c.StartupProbe; probe != nil {
		const defaultPeriod, defaultThreshold = 10, 3
		longest += seconds(cmp.Or(probe.PeriodSeconds, defaultPeriod)) * time.Duration(cmp.Or(probe.FailureThreshold, defaultThreshold))
	}
	return longest
}

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }
