// Package rollout defines the annotations that configure checked rollouts, the state that controllers, proxies and
// clients exchange about them, and when any rollout is finished (see Progress.Stage).
package rollout

import (
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// The annotations of a Deployment, DaemonSet or StatefulSet that configure its rollouts.
const (
	// StrategyAnnotation is a Strategy. The other annotations require it.
	StrategyAnnotation = "muster.io/rollout"
	// OnFailureAnnotation is "rollback" or "halt".
	OnFailureAnnotation = "muster.io/rollout-on-failure"
	// StepsAnnotation lists a canary's steps, such as "10% 1m, 50% manual".
	StepsAnnotation = "muster.io/rollout-steps"
	// ObserveAnnotation is a duration or "manual"; see Policy.Steps.
	ObserveAnnotation    = "muster.io/rollout-observe"
	SwitchBackAnnotation = "muster.io/rollout-switch-back"
	// HeaderAnnotation and CookieAnnotation have the form "name=value".
	HeaderAnnotation = "muster.io/rollout-preview-header"
	CookieAnnotation = "muster.io/rollout-preview-cookie"
	HostAnnotation   = "muster.io/rollout-preview-host"

	MaxRestartsAnnotation  = "muster.io/rollout-max-restarts"
	ReadyTimeoutAnnotation = "muster.io/rollout-ready-timeout"
	// MaxLatencyAnnotation has the form "p99 500ms".
	MaxLatencyAnnotation = "muster.io/rollout-max-latency"
	QueryAnnotation      = "muster.io/rollout-query"
)

// Strategy is how a new revision replaces the stable revision. Every strategy checks the new pods.
type Strategy string

// The strategies. Canary and BlueGreen are only for Deployments.
const (
	Rolling   Strategy = "rolling"
	Canary    Strategy = "canary"
	BlueGreen Strategy = "blue-green"
)

// Conflict returns why a Deployment's update strategy rules out the strategy, or "".
func (s Strategy) Conflict(update appsv1.DeploymentStrategy) string {
	if s != Rolling && update.Type == appsv1.RecreateDeploymentStrategyType {
		return `runs two revisions at the same time, which spec.strategy.type Recreate forbids: use "rolling", or the type RollingUpdate`
	}
	if s == BlueGreen && ForbidsSurge(update) {
		return `runs a second set of pods, which maxSurge 0 forbids: use "rolling" or "canary", or raise maxSurge`
	}
	return ""
}

// ForbidsSurge reports whether maxSurge is 0 for any number of replicas.
func ForbidsSurge(update appsv1.DeploymentStrategy) bool {
	if update.RollingUpdate == nil {
		return false
	}
	surge, err := intstr.GetScaledValueFromIntOrPercent(update.RollingUpdate.MaxSurge, 1, true)
	return err == nil && surge == 0
}

// Policy is the parsed form of the annotations, with defaults.
type Policy struct {
	Strategy Strategy
	// Halt stops a failed rollout where it is, instead of rolling it back. It is the default for StatefulSets.
	Halt bool
	// Steps has at least one step. Rolling and BlueGreen have exactly one, with no weight: how long the new pods
	// are observed before the rollout completes, or before the switch.
	Steps []Step
	// SwitchBack is how long the previous side of a blue-green rollout keeps running after the switch.
	SwitchBack time.Duration
	Preview    Preview
	Checks     Checks
}

// Step is one stage of a rollout.
type Step struct {
	// Weight is the new revision's share of the traffic, in percent.
	Weight int
	// Duration counts from when the step's pods are available.
	Duration time.Duration
	// Manual steps last until a user promotes them.
	Manual bool
}

// Preview selects the requests that go to the new revision, whatever its weight. Any field that is set can match.
type Preview struct {
	// Header and Cookie have the form "name=value".
	Header string `json:"header,omitempty"`
	Cookie string `json:"cookie,omitempty"`
	Host   string `json:"host,omitempty"`
}

// Checks are the limits that a new revision must stay within. The error rate is always checked.
type Checks struct {
	// MaxRestarts is the number of restarts that a container of a new pod may have.
	MaxRestarts int32
	// ReadyTimeout is how long a new pod may be unready.
	ReadyTimeout time.Duration
	// The LatencyQuantile of the requests must take at most MaxLatency, unless MaxLatency is 0.
	LatencyQuantile float64
	MaxLatency      time.Duration
	// Query is PromQL that describes a failure, as in an alerting rule: the check fails if it returns a series.
	Query string
}
