// Package rolloutclient reads, follows and controls the rollout of a Deployment, DaemonSet or StatefulSet.
package rolloutclient

import (
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// Target names a workload.
type Target struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

// ParseTarget reads "KIND/NAME" or "KIND NAME", with kubectl's names for the kinds. It leaves the namespace empty.
func ParseTarget(args []string) (Target, error) {
	word, name, _ := strings.Cut(strings.Join(args, "/"), "/")
	if name == "" || strings.Contains(name, "/") {
		return Target{}, fmt.Errorf("specify one workload as KIND/NAME, such as deployment/web; got %q", strings.Join(args, " "))
	}
	switch strings.TrimSuffix(strings.ToLower(word), ".apps") {
	case "deploy", "deployment", "deployments":
		return Target{Kind: "Deployment", Name: name}, nil
	case "ds", "daemonset", "daemonsets":
		return Target{Kind: "DaemonSet", Name: name}, nil
	case "sts", "statefulset", "statefulsets":
		return Target{Kind: "StatefulSet", Name: name}, nil
	}
	return Target{}, fmt.Errorf("%q has no rollouts: choose deployment, daemonset or statefulset", word)
}

func (t Target) String() string { return strings.ToLower(t.Kind) + "/" + t.Name }

func (t Target) command(prefix string) string {
	return fmt.Sprintf("`%s %s -n %s`", prefix, t, t.Namespace)
}

// The phases that a Status has in addition to those of a checked rollout.
const (
	// Pending means that the controller has not seen the latest change.
	Pending  rollout.Phase = "Pending"
	Updating rollout.Phase = "Updating"
	Paused   rollout.Phase = "Paused"
	// Stalled means that a Deployment has exceeded its progress deadline.
	Stalled rollout.Phase = "Stalled"
)

// Status is the rollout of a workload's current template.
type Status struct {
	Target
	Phase   rollout.Phase `json:"phase"`
	Message string        `json:"message,omitempty"`
	// Revision is the number that kubectl rollout history shows, and RevisionName the name of the ReplicaSet or
	// ControllerRevision.
	Revision     int64  `json:"revision,omitempty"`
	RevisionName string `json:"revisionName,omitempty"`
	Pods         Pods   `json:"pods"`
	// State is nil if the revision is rolled out without checks.
	State *rollout.State `json:"state,omitempty"`

	// unchecked says why the workload has no checked rollouts, if it has none.
	unchecked string
}

// Pods counts a workload's pods. Available includes those of earlier revisions.
type Pods struct {
	Desired   int32 `json:"desired"`
	Updated   int32 `json:"updated"`
	Available int32 `json:"available"`
}

// Err returns an error if the rollout has failed.
func (s Status) Err() error {
	switch s.Phase {
	case rollout.RolledBack:
		return fmt.Errorf("revision %d of %s was rolled back: change the pod template, or run %s",
			s.Revision, s.Target, s.command("muster rollout retry"))
	case rollout.Halted:
		return fmt.Errorf("the rollout of revision %d of %s has halted: change the pod template, continue with %s, or roll back with %s",
			s.Revision, s.Target, s.command("muster rollout retry"), s.command("muster rollout abort"))
	case Stalled:
		return fmt.Errorf("%s exceeded its progress deadline: find the cause with `muster status -n %s`", s.Target, s.Namespace)
	}
	return nil
}

// Held returns an error if the rollout, or its rollback, keeps pods because they use a deleted PVC.
func (s Status) Held() error {
	if !s.State.Held() {
		return nil
	}
	return fmt.Errorf("the pods of %s were not replaced, because they use a deleted PVC: follow %s", s.Target, volumebinding.RescueGuide)
}

// Done reports whether the rollout has succeeded or failed.
func (s Status) Done() bool { return s.Phase.Final() || s.Phase == Stalled }

// statusOf combines a workload with its current revision, which is nil until the controller has seen the template.
func statusOf(t Target, workload metav1.Object, revision *rollout.Revision) Status {
	p := rollout.ProgressOf(workload).At(revision)
	s := Status{
		Target:    t,
		Pods:      Pods{Desired: p.Desired, Updated: p.Updated, Available: p.Available},
		unchecked: whyUnchecked(t.Kind, workload),
	}
	if revision != nil {
		s.Revision = revision.Number
		s.RevisionName = revision.Name
		s.State = revision.State
	}
	s.Phase, s.Message = s.summarize(p)
	return s
}

// whyUnchecked says why a workload has no checked rollouts, or returns "".
func whyUnchecked(kind string, workload metav1.Object) string {
	policy, errs := rollout.Parse(kind, workload.GetAnnotations())
	switch {
	case len(errs) > 0:
		return "its annotations are invalid: " + errs.ToAggregate().Error()
	case policy == nil:
		return "it lacks the annotation " + rollout.StrategyAnnotation
	}
	return ""
}

// summarize returns the phase and the message.
func (s Status) summarize(p rollout.Progress) (rollout.Phase, string) {
	stage := p.Stage()
	checking := s.State != nil && !s.State.Phase.Final()
	switch {
	case stage == rollout.Finished && s.State == nil:
		return rollout.Succeeded, ""
	case stage == rollout.Finished || stage == rollout.Failed:
		return s.State.Phase, s.State.Message
	case p.Paused:
		return Paused, "To continue, run " + s.command("kubectl rollout resume") + "."
	case stage == rollout.Unobserved:
		return Pending, "The controller has not seen the latest change yet."
	case checking: // The checks decide, even after the progress deadline.
		return s.State.Phase, s.State.Message
	case p.DeadlineExceeded != nil:
		return Stalled, p.DeadlineExceeded.Message
	case p.OnDelete && stage == rollout.Updating:
		return Updating, "The update strategy is OnDelete, so a pod is updated only when you delete it."
	}
	return Updating, ""
}
