package plan

import (
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/restart"
)

// Failure is the status reason and message of a pod that the node has failed.
type Failure struct {
	Reason, Message string
	// Rejected is true if the pod was never admitted.
	Rejected bool
	// Disrupts is true if the pod gets the DisruptionTarget condition.
	Disrupts bool
}

// Eviction describes why and how the node evicts a pod.
type Eviction struct {
	Message string
	// Grace caps the pod's grace period.
	Grace time.Duration
	// Disrupts is true for node pressure, as opposed to a pod that exceeds its limits. Controllers then do
	// not count the eviction as the pod's failure.
	Disrupts bool
}

func rejection(reason, message string) *Failure {
	return &Failure{Reason: reason, Message: "Pod was rejected: " + message, Rejected: true}
}

func (o *Observed) finish(failure *Failure, event *Event) Plan {
	return Plan{Step: Finish, Failure: failure, Event: event, Grace: podspec.GracePeriod(o.Pod)}
}

// finishOnce fails a pod with an event, unless the pod has already failed.
func (o *Observed) finishOnce(eventType string, failure Failure) Plan {
	if o.Failure != nil {
		return o.finish(nil, nil)
	}
	return o.finish(&failure, &Event{eventType, failure.Reason, failure.Message})
}

// failure decides whether the node fails a pod that could still run. The reasons and the deadline's message are kubelet's.
func (o *Observed) failure() (p Plan, fails bool) {
	left, limited := o.remaining()
	switch e := o.Eviction; {
	case e != nil:
		p = o.finishOnce(corev1.EventTypeWarning, Failure{Reason: "Evicted", Message: e.Message, Disrupts: e.Disrupts})
		if o.Pod.DeletionGracePeriodSeconds == nil {
			p.Grace = min(p.Grace, e.Grace.Truncate(time.Second))
		}
		return p, true
	case limited && left <= 0:
		const message = "Pod was active on the node longer than the specified deadline"
		return o.finishOnce(corev1.EventTypeNormal, Failure{Reason: "DeadlineExceeded", Message: message}), true
	case o.wouldRunTwice():
		const message = "The pod's sandbox was lost after an init container had run, and the restartPolicy is Never."
		return o.finish(&Failure{Reason: "Terminated", Message: message, Disrupts: true}, nil), true
	}
	return o.finish(nil, nil), o.Failure != nil
}

// remaining returns what is left of the pod's activeDeadlineSeconds, or false if it has no deadline.
func (o *Observed) remaining() (time.Duration, bool) {
	seconds := o.Pod.Spec.ActiveDeadlineSeconds
	if seconds == nil || o.StartTime == nil {
		return 0, false
	}
	return time.Duration(*seconds)*time.Second - o.Now.Sub(o.StartTime.Time), true
}

// UntilDeadline returns the delay before the sync that enforces activeDeadlineSeconds, or 0 if the pod has no deadline.
func (o *Observed) UntilDeadline() time.Duration {
	if left, limited := o.remaining(); limited {
		return max(left, time.Millisecond)
	}
	return 0
}

// wouldRunTwice reports whether the init containers of a pod with restartPolicy Never ran in a sandbox that is gone.
// A new sandbox would need them to run again, so kubelet does not create one either.
func (o *Observed) wouldRunTwice() bool {
	if !runsOnce(&o.Pod.Spec) {
		return false
	}
	latest := o.Latest()
	return slices.ContainsFunc(o.Pod.Spec.InitContainers, func(c corev1.Container) bool {
		return !restart.Sidecar(&c) && latest[c.Name].Former && latest[c.Name].State == runtime.Exited
	})
}

// runsOnce reports whether the pod restarts no container other than its sidecars.
func runsOnce(spec *corev1.PodSpec) bool {
	mayRestart := func(c corev1.Container) bool {
		return len(c.RestartPolicyRules) > 0 || restart.Policy(spec, &c) != corev1.RestartPolicyNever
	}
	return spec.RestartPolicy == corev1.RestartPolicyNever && !restart.AllPossible(spec) &&
		!slices.ContainsFunc(spec.Containers, mayRestart) &&
		!slices.ContainsFunc(spec.InitContainers, func(c corev1.Container) bool { return !restart.Sidecar(&c) && mayRestart(c) })
}

// afterSetupError fails a pod that can never get its devices, sysctls or volumes, unless it is running. Other errors are retried.
func (o *Observed) afterSetupError() Plan {
	p := Plan{Step: Wait}
	if o.Running() {
		return p
	}
	if e, ok := errors.AsType[*device.Error](o.SetupErr); ok && e.Final {
		failure := rejection(e.Reason, e.Message)
		failure.Rejected = !o.Found
		return o.finish(failure, nil)
	}
	_, likeDocker := o.Pod.Annotations[dockercompat.ContainerOptions] // As in Kubernetes, other pods keep trying.
	if e, ok := errors.AsType[*runtime.SysctlError](o.SetupErr); ok && likeDocker && !podstate.EverRan(o.Pod) {
		return o.finish(rejection("SysctlInvalid", e.Error()), nil)
	}
	if errors.Is(o.SetupErr, driver.ErrDiscarded) {
		// The pod can never start, and the PVC cannot be deleted while the pod waits for it.
		p.Eviction = &Eviction{Message: "The data of a volume is gone from this node, and its PVC is being deleted.", Disrupts: true}
	}
	if errors.Is(o.SetupErr, driver.ErrAttachLimit) {
		// The pod's controller replaces it, and the scheduler then knows the node's lower limit.
		p.Failure = rejection("VolumeAttachmentLimitExceeded", o.SetupErr.Error())
	}
	return p
}
