package redeploy

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/rollout"
)

// The default and the maximum of rollout.ReadyTimeoutAnnotation.
const (
	baseReadyTimeout = 2 * time.Minute
	maxReadyTimeout  = 168 * time.Hour
)

// Observation is how long the new pods of a commit must stay healthy. Old pods serve until then, so it is short.
const Observation = 5 * time.Second

// CheckRollout enables checked rollouts for a Deployment or DaemonSet that does not configure them, if a rollback is
// safe. The old version may not be able to read what the new version has written to a volume, and the strategy Recreate
// says that the versions are incompatible.
func CheckRollout(m *manifest.Manifest) error {
	if m.Group != appsv1.GroupName || (m.Kind != "Deployment" && m.Kind != "DaemonSet") {
		return nil
	}
	var w appsv1.Deployment        // A DaemonSet has its template in the same field.
	_ = json.Unmarshal(m.JSON, &w) // The server reports invalid values.
	_, isConfigured := w.Annotations[rollout.StrategyAnnotation]
	writesData := slices.ContainsFunc(poddata.Of(&w.Spec.Template.Spec), func(l poddata.Location) bool { return l.Writable })
	if isConfigured || writesData || w.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType {
		return nil
	}
	if err := m.Annotate(rollout.StrategyAnnotation, string(rollout.Rolling)); err != nil {
		return err
	}
	observation := cmp.Or(w.Annotations[rollout.ObserveAnnotation], Observation.String())
	if err := m.Annotate(rollout.ObserveAnnotation, observation); err != nil {
		return err
	}
	timeout := readyTimeout(&w.Spec)
	if timeout == baseReadyTimeout || w.Annotations[rollout.ReadyTimeoutAnnotation] != "" {
		return nil
	}
	return m.Annotate(rollout.ReadyTimeoutAnnotation, min(timeout, maxReadyTimeout).String())
}

// readyTimeout gives a new pod as much time to start as its manifest does.
func readyTimeout(spec *appsv1.DeploymentSpec) time.Duration {
	if spec.ProgressDeadlineSeconds != nil {
		return seconds(*spec.ProgressDeadlineSeconds)
	}
	timeout := baseReadyTimeout
	for _, c := range slices.Concat(spec.Template.Spec.InitContainers, spec.Template.Spec.Containers) {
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
