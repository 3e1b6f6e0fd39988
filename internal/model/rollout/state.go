package rollout

import (
	"encoding/json"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/message/kubemessage"
)

const (
	// StateAnnotation holds a State, on the ReplicaSet or ControllerRevision of the new revision. Only the
	// workload's controller writes it.
	StateAnnotation = "muster.io/rollout-state"
	// RequestAnnotation holds a user's latest Request, on the workload.
	RequestAnnotation = "muster.io/rollout-request"
)

// Phase is where a rollout is.
type Phase string

// The phases. The last three are final until a retry or a new template.
const (
	// Starting waits for the step's pods to become available.
	Starting Phase = "Starting"
	// Observing runs the checks for the step's duration.
	Observing Phase = "Observing"
	// AwaitingApproval runs the checks until a user promotes the step.
	AwaitingApproval Phase = "AwaitingApproval"
	// Promoting follows the last step. A canary replaces the remaining stable pods, and blue-green has switched but
	// keeps the previous side.
	Promoting  Phase = "Promoting"
	Succeeded  Phase = "Succeeded"
	RolledBack Phase = "RolledBack"
	Halted     Phase = "Halted"
)

// Final reports whether the rollout has a verdict.
func (p Phase) Final() bool { return p == Succeeded || p.Failed() }

// Failed reports whether the rollout was rolled back or has halted.
func (p Phase) Failed() bool { return p == RolledBack || p == Halted }

// State is the progress of the rollout of one revision.
type State struct {
	Strategy Strategy `json:"strategy"`
	Phase    Phase    `json:"phase"`
	// Stable is the name of the ReplicaSet or ControllerRevision that a rollback returns to.
	Stable string `json:"stable"`
	// Attempt counts the rollouts of this revision, from 1.
	Attempt int `json:"attempt"`
	// Step is the index of the current step, and Steps is their number. After the last step, they are equal. Steps is 0
	// if the attempt returns to a revision that was stable recently.
	Step  int `json:"step"`
	Steps int `json:"steps"`
	// Started is when the attempt began.
	Started metav1.Time `json:"started,omitzero"`
	// Since is when the phase began. Until is when it ends, if it is timed.
	Since metav1.Time `json:"since"`
	Until metav1.Time `json:"until,omitzero"`
	// Traffic is set while requests are divided between the two revisions.
	Traffic *Traffic `json:"traffic,omitempty"`
	// Shifted is when a side was last withdrawn from Services or returned to them, or a failed pod was removed to free capacity.
	Shifted metav1.Time `json:"shifted,omitzero"`
	// Measured is when Results were stored.
	Measured metav1.Time `json:"measured,omitzero"`
	// Message is a sentence about the phase, followed by one about the Hold. After a failure, it gives the cause.
	// Change it with SetMessage.
	Message string `json:"message,omitempty"`
	// Hold is set while the rollout or its rollback keeps pods that use a deleted PVC.
	Hold *Hold `json:"hold,omitempty"`
	// Results are the latest results of the checks, and those of the verdict once there is one.
	Results []Result `json:"results,omitempty"`

	// The remaining fields are only for DaemonSets and StatefulSets.

	// Revision is the number that the ControllerRevision had in this rollout. A template that is applied again
	// after another template gets a new number, which makes the state obsolete.
	Revision int64 `json:"revision,omitempty"`
	// Partial is set if the rollout succeeded on only some Pods, because of a partition, or on none. Stable then
	// remains the stable revision, and the checks resume when the rollout reaches more pods.
	Partial bool `json:"partial,omitempty"`
	Pods    int  `json:"pods,omitempty"`
	// Touched lists the ordinals, or the checksums of the node names, whose data a newer revision than Stable may
	// have changed. It is sorted, and only kept if the policy is to halt.
	Touched []uint32 `json:"touched,omitempty"`
	// Rejection is why the API server has rejected the set's pods since RejectedSince.
	Rejection     string      `json:"rejection,omitempty"`
	RejectedSince metav1.Time `json:"rejectedSince,omitzero"`
	// RejectionCause classifies the Rejection.
	RejectionCause RejectionCause `json:"rejectionCause,omitempty"`
}

// Hold describes why pods are kept.
type Hold struct {
	// Reason names the deleted PVC.
	Reason string `json:"reason"`
	// PhaseMessage is what the state's Message becomes when the hold ends.
	PhaseMessage string `json:"phaseMessage,omitempty"`
}

// Message returns the sentence about the hold.
func (h Hold) Message() string { return "The pods are not replaced, because " + h.Reason + "." }

// RejectionCause is why the API server rejects new pods. It is empty for other errors, such as a timeout.
type RejectionCause string

// The causes of a rejection.
const (
	// QuotaExceeded is a lack of capacity, and no fault of the template.
	QuotaExceeded RejectionCause = "QuotaExceeded"
	// Denied means that admission or validation does not accept the pods.
	Denied RejectionCause = "Denied"
)

// RejectionCauseOf classifies a rejection of which only the API server's message is known.
func RejectionCauseOf(message string) RejectionCause {
	switch {
	case kubemessage.ExceedsQuota(message):
		return QuotaExceeded
	case kubemessage.IsDenied(message):
		return Denied
	}
	return ""
}

// Failed reports whether the rollout was rolled back or has halted. The state may be nil.
func (s *State) Failed() bool { return s != nil && s.Phase.Failed() }

// Proven reports whether the rollout made its revision the stable revision. The state may be nil.
func (s *State) Proven() bool { return s != nil && s.Phase == Succeeded && !s.Partial }

// Held reports whether the rollout or its rollback keeps pods that use a deleted PVC. The state may be nil.
func (s *State) Held() bool { return s != nil && s.Hold != nil }

// SetMessage replaces the Message, and ends the Hold.
func (s *State) SetMessage(message string) {
	s.Message = message
	s.Hold = nil
}

// SetHold replaces the Hold and its sentence in the Message. An empty reason ends the Hold.
func (s *State) SetHold(reason string) {
	if s.Hold != nil {
		s.SetMessage(s.Hold.PhaseMessage)
	}
	if reason == "" {
		return
	}
	s.Hold = &Hold{Reason: reason, PhaseMessage: s.Message}
	s.Message += " " + s.Hold.Message()
}

// Undivided is the weight of a revision without Traffic.
const Undivided = -1

// Weight returns the revision's share of the traffic. The state may be nil.
func (s *State) Weight() int {
	if s == nil || s.Traffic == nil {
		return Undivided
	}
	return s.Traffic.Weight
}

// Traffic divides the requests of a Deployment's Services between the new revision and all others.
type Traffic struct {
	// Weight is the new revision's share, in percent. A side with a share of 0 is also withdrawn from Services.
	Weight  int     `json:"weight"`
	Preview Preview `json:"preview,omitzero"`
	// Trial identifies the period in which proxies count the requests of both sides. It is unique in the namespace,
	// and changes with each step and attempt. It is empty if nothing is measured.
	Trial string `json:"trial,omitempty"`
}

// Outcome is the result of a check.
type Outcome string

// The outcomes.
const (
	Passing Outcome = "Passing"
	Failing Outcome = "Failing"
	// NoData means that there is nothing to evaluate, such as no traffic. The step can pass.
	NoData Outcome = "NoData"
	// Unknown means that the measurement failed, or is not yet conclusive. The step waits.
	Unknown Outcome = "Unknown"
)

// Result is one check, with the numbers behind it.
type Result struct {
	// Check is "Readiness", "Restarts", "Errors", "Latency", "Query", "Creation", "Capacity" or "Surge".
	Check   string  `json:"check"`
	Outcome Outcome `json:"outcome"`
	// New and Stable are the measurements of each side, such as "9 of 46 requests failed".
	New    string `json:"new,omitempty"`
	Stable string `json:"stable,omitempty"`
}

// StateOf returns the state of a revision, or nil if it has none or an unreadable one.
func StateOf(revision metav1.Object) *State {
	text := revision.GetAnnotations()[StateAnnotation]
	if text == "" {
		return nil
	}
	var state State
	if err := bounded.UnmarshalJSON([]byte(text), &state); err != nil {
		return nil
	}
	return &state
}

// String returns the value of StateAnnotation.
func (s *State) String() string {
	text, _ := json.Marshal(s) // It has no type that can fail.
	return string(text)
}

// Action is what a user asks of a rollout.
type Action string

// The actions.
const (
	// Promote ends the current step, and PromoteFull ends all steps.
	Promote     Action = "promote"
	PromoteFull Action = "promote-full"
	// Abort fails the rollout, and rolls it back even if the policy is to halt.
	Abort Action = "abort"
	// Retry starts a failed rollout again.
	Retry Action = "retry"
)

// Request is an action for one position of one rollout. It has no effect anywhere else, so it cannot act twice.
type Request struct {
	Action Action
	// Position is the result of State.Position.
	Position string
}

// Position identifies the step of the named revision.
func (s *State) Position(revision string) string {
	return fmt.Sprintf("%s/%d/%d", revision, s.Attempt, s.Step)
}

// RequestOf returns a workload's request. It is the zero value if there is none.
func RequestOf(workload metav1.Object) Request {
	action, position, _ := strings.Cut(workload.GetAnnotations()[RequestAnnotation], " ")
	return Request{Action(action), position}
}

// String returns the value of RequestAnnotation.
func (r Request) String() string { return string(r.Action) + " " + r.Position }
