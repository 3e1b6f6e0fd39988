// Package rollback decides which unattended updates get a checked rollout, which rolls back if the new pods fail.
package rollback

import (
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/rollout"
)

const (
	// Observation is how long the new pods of a commit must stay healthy. Old pods serve until then, so it is short.
	Observation = 5 * time.Second
	// ReadyTimeout and maxReadyTimeout are the default and the maximum of rollout.ReadyTimeoutAnnotation.
	ReadyTimeout    = 2 * time.Minute
	maxReadyTimeout = 168 * time.Hour
)

// Update is the change of a workload.
type Update struct {
	Next prune.Object
	// Live is the stored workload. It is the zero value if the workload is new, or if the caller has not read it.
	Live prune.Object
	// Stopped is true if a user has stopped Live. Failed is true if its last checked rollout has failed.
	Stopped, Failed bool
	// RecreateIsIncompatible is true if a user chose the strategy, so that Recreate says that the versions are incompatible.
	RecreateIsIncompatible bool
}

// Checks returns the annotations to add for a checked rollout. It returns nil if the workload configures its own
// rollouts, or if a rollback is not safe.
func (u Update) Checks(observation, readyTimeout time.Duration) map[string]string {
	own := u.Next.GetAnnotations()
	_, isConfigured := own[rollout.StrategyAnnotation]
	if isConfigured || !u.isSafe() {
		return nil
	}
	checks := map[string]string{
		rollout.StrategyAnnotation: string(rollout.Rolling),
		rollout.ObserveAnnotation:  observation.String(),
	}
	if readyTimeout != ReadyTimeout {
		checks[rollout.ReadyTimeoutAnnotation] = min(readyTimeout, maxReadyTimeout).String()
	}
	maps.DeleteFunc(checks, func(name, _ string) bool { return own[name] != "" })
	return checks
}

// isSafe reports whether a rollback would neither repeat finished work, nor run an old image on the data that a new
// image may have migrated.
func (u Update) isSafe() bool {
	switch next := u.Next.Object.(type) {
	case *appsv1.Deployment:
		if u.RecreateIsIncompatible && next.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType {
			return false
		}
	case *appsv1.DaemonSet:
	default:
		return false
	}
	if u.Live.Object == nil {
		return !writesData(u.Next)
	}
	if u.Stopped || (!u.Failed && completion.Finished(u.Live.Object, u.Live.Template())) {
		return false
	}
	if !writesData(u.Next) && !writesData(u.Live) {
		return true
	}
	// Until an update without checks has finished, the stable revision may have other images.
	isChecked := u.Live.GetAnnotations()[rollout.StrategyAnnotation] != ""
	isSettled := isChecked || rollout.ProgressOf(u.Live.Object).Stage() == rollout.Finished
	return isSettled && !halts(u.Live) && slices.Equal(images(u.Live), images(u.Next))
}

// IsReversible reports whether a workload may return to an earlier image.
func IsReversible(w prune.Object) bool {
	return w.GetAnnotations()[rollout.OnFailureAnnotation] == "rollback" || (!halts(w) && !writesData(w))
}

// Endangers reports whether the return from one version of a workload to another runs other images on the same data.
func Endangers(from, to prune.Object) bool {
	return !IsReversible(to) && !slices.Equal(images(from), images(to))
}

func halts(w prune.Object) bool { return w.GetAnnotations()[rollout.OnFailureAnnotation] == "halt" }

func images(w prune.Object) (names []string) {
	spec := w.Template().Spec
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		names = append(names, c.Image)
	}
	return names
}

func writesData(w prune.Object) bool {
	return slices.ContainsFunc(poddata.Of(&w.Template().Spec), func(l poddata.Location) bool {
		return l.Writable && !dockercompat.IsSeeded(w.Template(), l.Volume)
	})
}
