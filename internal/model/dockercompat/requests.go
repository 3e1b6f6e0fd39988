package dockercompat

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// ContainerRequests is an annotation of pods. It is a JSON object that maps the names of regular
// containers to their latest Request.
const ContainerRequests = "muster.io/container-requests"

// RequestsHandled is the condition of a pod with ContainerRequests. Its message is the RequestsDigest of the requests that
// the agent has carried out.
const RequestsHandled corev1.PodConditionType = "muster.io/RequestsHandled"

// ReasonStopped is the reason of a container that a Request has stopped. If it has never run, its state is waiting.
const ReasonStopped = "Stopped"

// Action is what a Request does to a container.
type Action string

// The actions.
const (
	// Stop keeps the container stopped until Start or Restart.
	Stop Action = "stop"
	// Start starts a container that does not run, regardless of its restart policy and backoff.
	Start Action = "start"
	// Restart is Stop followed by Start.
	Restart Action = "restart"
	// Signal signals the main process. A container that exits as a result counts as stopped.
	Signal Action = "signal"
)

// Request has the agent act once on one container of a pod that has not terminated.
type Request struct {
	// ID is positive, and differs from that of the container's previous request.
	ID     int64  `json:"id"`
	Action Action `json:"action"`
	// Signal is a result of ParseSignal, for the action Signal.
	Signal string `json:"signal,omitempty"`
	// TimeoutSeconds replaces the container's grace period for Stop and Restart. With 0, the container only gets SIGKILL.
	TimeoutSeconds *int64 `json:"timeoutSeconds,omitempty"`
}

// Requests returns the requests by container name. An invalid annotation has none.
func Requests(annotations map[string]string) map[string]Request {
	all, _ := decode[Request](annotations, ContainerRequests)
	return all
}

// WithRequest returns the value of ContainerRequests that has a new request for a container, whose ID it sets.
func WithRequest(annotations map[string]string, container string, request Request) string {
	all := map[string]Request{}
	maps.Copy(all, Requests(annotations))
	request.ID = all[container].ID + 1
	all[container] = request
	text, _ := json.Marshal(all) // These types always have a JSON form.
	return string(text)
}

// RequestsDigest identifies the value of ContainerRequests.
func RequestsDigest(annotations map[string]string) string {
	sum := sha256.Sum256([]byte(annotations[ContainerRequests]))
	return hex.EncodeToString(sum[:8])
}

// RequestsDone reports whether the pod's status shows the result of its requests. A start may have failed.
func RequestsDone(pod *corev1.Pod) bool {
	return pod.Annotations[ContainerRequests] == "" || slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == RequestsHandled && c.Message == RequestsDigest(pod.Annotations)
	})
}

func validateRequests(annotations map[string]string, spec *corev1.PodSpec, path *field.Path) (errs field.ErrorList) {
	all, err := decode[Request](annotations, ContainerRequests)
	if err == nil && len(all) == 0 {
		return nil
	}
	at := path.Key(ContainerRequests)
	if err != nil {
		detail := `must be a JSON object such as {"web":{"id":1,"action":"restart"}}: ` + short(err.Error())
		return field.ErrorList{field.Invalid(at, short(annotations[ContainerRequests]), detail)}
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if slices.ContainsFunc(spec.Containers, func(c corev1.Container) bool { return c.Name == name }) {
			errs = append(errs, all[name].validate(at.Key(name))...)
		} else {
			errs = append(errs, field.Invalid(at, short(name), "the pod has no regular container with this name"))
		}
	}
	return errs[:min(len(errs), maxErrors)]
}

func (r Request) validate(at *field.Path) field.ErrorList {
	errs := validateTimeout(r.TimeoutSeconds, at.Child("timeoutSeconds"))
	if r.ID <= 0 {
		errs = append(errs, field.Invalid(at.Child("id"), r.ID, "must be positive"))
	}
	actions := []Action{Stop, Start, Restart, Signal}
	name, known := ParseSignal(r.Signal)
	switch {
	case !slices.Contains(actions, r.Action):
		errs = append(errs, field.NotSupported(at.Child("action"), short(string(r.Action)), actions))
	case r.Action == Signal && (!known || name != r.Signal):
		errs = append(errs, field.Invalid(at.Child("signal"), short(r.Signal), "must be a name such as SIGHUP"))
	case r.Action != Signal && r.Signal != "":
		errs = append(errs, field.Forbidden(at.Child("signal"), "requires the action signal"))
	case r.Action != Stop && r.Action != Restart && r.TimeoutSeconds != nil:
		errs = append(errs, field.Forbidden(at.Child("timeoutSeconds"), "requires the action stop or restart"))
	}
	return errs
}
