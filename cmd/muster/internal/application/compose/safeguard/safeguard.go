// Package safeguard decides which updates of an unattended deployment roll back, and when an old service can be removed.
package safeguard

import (
	"slices"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply/redeploy"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
)

const (
	// CommitObservation is the default of update_config.monitor. ImageObservation is longer, because no user waits for it.
	CommitObservation = redeploy.Observation
	ImageObservation  = 30 * time.Second
	// minReadyTimeout is the default of checked rollouts.
	minReadyTimeout = 2 * time.Minute
	// Docker's defaults for a health check's interval and timeout, and for its retries.
	checkPeriod  = types.Duration(30 * time.Second)
	checkRetries = 3
)

// Annotations returns the annotations that give a planned workload a checked rollout, or nil. The first of the
// workload's services can choose another policy.
func Annotations(s watched.Snapshot, planned sdk.Object, services []types.ServiceConfig, observation time.Duration) map[string]string {
	kind := watched.KeyOf(planned).Kind
	if (kind != "Deployment" && kind != "DaemonSet") || hasPolicy(services[0]) || !canRollBack(s, planned) {
		return nil
	}
	timeout := minReadyTimeout
	for _, service := range services {
		timeout = max(timeout, timeToUnhealthy(service.HealthCheck))
	}
	return map[string]string{
		rollout.StrategyAnnotation:     "rolling",
		rollout.ObserveAnnotation:      observation.String(),
		rollout.ReadyTimeoutAnnotation: min(timeout, 24*time.Hour).String(),
	}
}

func hasPolicy(service types.ServiceConfig) bool {
	if service.Deploy == nil || service.Deploy.UpdateConfig == nil {
		return false
	}
	return service.Deploy.UpdateConfig.FailureAction != "" || service.Deploy.UpdateConfig.Monitor != 0
}

// timeToUnhealthy is how long Docker lets a container fail its health check.
func timeToUnhealthy(check *types.HealthCheckConfig) time.Duration {
	if check == nil {
		return 0
	}
	attempts := types.Duration(ptr.Deref(check.Retries, checkRetries) + 1)
	return time.Duration(ptr.Deref(check.StartPeriod, 0) + attempts*ptr.Deref(check.Interval, checkPeriod))
}

// canRollBack reports whether a rollback would neither repeat finished work, nor run an old image on the data that a
// new image may have migrated.
func canRollBack(s watched.Snapshot, planned sdk.Object) bool {
	live := s[watched.KeyOf(planned)]
	if live == nil {
		return !writesData(planned)
	}
	if stopped.Is(live) || (!HasFailed(s, live) && completion.Finished(live, workload.Template(live))) {
		return false
	}
	if !writesData(planned) && !writesData(live) {
		return true
	}
	// Until an update without checks has finished, the stable revision may have other images.
	isSettled := live.GetAnnotations()[rollout.StrategyAnnotation] != "" || rollout.ProgressOf(live).Stage() == rollout.Finished
	return isSettled && !halts(live) && slices.Equal(images(live), images(planned))
}

func halts(w sdk.Object) bool { return w.GetAnnotations()[rollout.OnFailureAnnotation] == "halt" }

func images(w sdk.Object) (names []string) {
	spec := workload.Template(w).Spec
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		names = append(names, c.Image)
	}
	return names
}

func writable(w sdk.Object) []poddata.Location {
	return slices.DeleteFunc(poddata.Of(&workload.Template(w).Spec), func(l poddata.Location) bool { return !l.Writable })
}

func writesData(w sdk.Object) bool { return len(writable(w)) > 0 }

// IsReversible reports whether a workload may return to an earlier image.
func IsReversible(w sdk.Object) bool {
	return w.GetAnnotations()[rollout.OnFailureAnnotation] == "rollback" || (!halts(w) && !writesData(w))
}

func stateOf(s watched.Snapshot, w sdk.Object) *rollout.State {
	if revision := workload.ProgressOf(s, s[watched.KeyOf(w)]).Revision; revision != nil {
		return revision.State
	}
	return nil
}

// HasFailed reports whether a workload's template was rolled back or has halted.
func HasFailed(s watched.Snapshot, w sdk.Object) bool { return stateOf(s, w).Failed() }

// Verdict adapts a service's verdict. While a checked rollout runs, its controller decides on failed containers.
func Verdict(s watched.Snapshot, w sdk.Object, v verdict.Verdict) verdict.Verdict {
	state := stateOf(s, w)
	switch {
	case v.Fault == nil || state == nil || state.Phase == rollout.Succeeded:
	case state.Failed():
		return verdict.Failing(0, "%s", state.Message)
	case state.Phase != rollout.Starting && v.Fault.Cause == "" && v.Fault.Pod == "": // The old pods stay during the checks.
		return verdict.Verdict{Text: "checking the update"}
	default: // The controller waits forever for capacity, and if the old pods fail too.
		timeout, _ := time.ParseDuration(w.GetAnnotations()[rollout.ReadyTimeoutAnnotation])
		v.Fault.Timeout = max(v.Fault.Timeout, max(timeout, minReadyTimeout)+verdict.ProgressTimeout)
	}
	return v
}

// Conflicts reports whether two workloads write to the same data, or may need the same port of a node.
func Conflicts(a, b sdk.Object) bool {
	for _, location := range writable(a) {
		if slices.ContainsFunc(writable(b), location.Overlaps) {
			return true
		}
	}
	return usesHostPorts(a) && usesHostPorts(b)
}

func usesHostPorts(w sdk.Object) bool {
	spec := workload.Template(w).Spec
	for _, c := range spec.Containers {
		if slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.HostPort != 0 }) {
			return true
		}
	}
	return spec.HostNetwork
}
