package audit

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"

	"github.com/musterhq/muster/internal/model/gitstatus"
)

// PatchPrefix is the prefix of the annotations that hold a webhook's patch. A patch may be as sensitive as
// the request's object, so it is logged only if that is.
const PatchPrefix = "patch.webhook.admission.k8s.io/"

// Entry is the audit record of one request. A nil Entry records nothing. It is not safe for concurrent use.
type Entry struct {
	log    *Log
	config config
	event  auditv1.Event

	allowed     bool
	reason      string
	annotations map[string]string
}

// Annotate adds an audit annotation from admission. The first value of a key wins.
func (e *Entry) Annotate(key, value string) {
	if e == nil || (strings.HasPrefix(key, PatchPrefix) && !e.WantsRequest()) {
		return
	}
	if e.annotations == nil {
		e.annotations = map[string]string{}
	}
	if _, ok := e.annotations[key]; !ok {
		e.annotations[key] = value
	}
}

// WantsRequest reports whether the request's object is logged.
func (e *Entry) WantsRequest() bool {
	return e != nil && (e.config.level == auditv1.LevelRequest || e.config.level == auditv1.LevelRequestResponse)
}

// WantsResponse reports whether the response's object is logged.
func (e *Entry) WantsResponse() bool {
	return e != nil && e.config.level == auditv1.LevelRequestResponse
}

// Request takes the request's object, in JSON. It records the object's name, and the object if the level asks.
func (e *Entry) Request(object []byte) {
	if e.WantsRequest() && json.Valid(object) {
		e.event.RequestObject = e.unknown(object)
	}
	var about struct {
		Metadata struct{ Name, Namespace string }
	}
	if e == nil || e.event.ObjectRef == nil || json.Unmarshal(object, &about) != nil {
		return
	}
	e.event.ObjectRef.Name = cmp.Or(e.event.ObjectRef.Name, about.Metadata.Name)
}

// Started records the ResponseStarted stage of a long-running request, such as a watch.
func (e *Entry) Started(code int) {
	if e == nil {
		return
	}
	e.event.ResponseStatus = &metav1.Status{Code: int32(code)}
	e.decide(code)
	e.stage(auditv1.StageResponseStarted)
}

// Completed records the ResponseComplete stage: the code and, if present, the failure Status and the
// response's object in JSON.
func (e *Entry) Completed(code int, status *metav1.Status, object []byte) {
	if e == nil {
		return
	}
	e.event.ResponseStatus = &metav1.Status{Code: int32(code)}
	if status != nil {
		e.event.ResponseStatus = &metav1.Status{
			Status: status.Status, Message: status.Message, Reason: status.Reason, Details: status.Details, Code: int32(code),
		}
	}
	e.decide(code)
	if e.WantsResponse() && json.Valid(object) {
		e.event.ResponseObject = e.unknown(object)
	}
	e.stage(auditv1.StageResponseComplete)
}

// Panicked records the Panic stage.
func (e *Entry) Panicked(why string) {
	if e == nil {
		return
	}
	e.event.ResponseStatus = &metav1.Status{
		Code: http.StatusInternalServerError, Status: metav1.StatusFailure,
		Reason: metav1.StatusReasonInternalError, Message: "APIServer panic'd: " + why,
	}
	e.stage(auditv1.StagePanic)
}

// decide records the authorization decision and its reason.
func (e *Entry) decide(code int) {
	decision, reason := "allow", e.reason
	if code == http.StatusForbidden && !e.allowed {
		decision = "forbid"
	} else if !e.allowed {
		reason = "" // The decision depended on the object, not only on the request.
	}
	e.event.Annotations = map[string]string{"authorization.k8s.io/decision": decision, "authorization.k8s.io/reason": reason}
	maps.Copy(e.event.Annotations, e.annotations)
}

func (e *Entry) stage(stage auditv1.Stage) {
	if e.config.omits(stage) {
		return
	}
	e.event.Stage, e.event.StageTimestamp = stage, now()
	if stage == auditv1.StageRequestReceived {
		e.event.StageTimestamp = e.event.RequestReceivedTimestamp
	}
	e.log.write(&e.event)
}

// unknown wraps an object, without the fields that the policy omits. It returns nil if the object must not be logged.
func (e *Entry) unknown(object []byte) *runtime.Unknown {
	if e.hasGitCredentials(object) {
		return nil
	}
	if e.config.omitFields {
		object = withoutManagedFields(object)
	}
	return &runtime.Unknown{Raw: object, ContentType: runtime.ContentTypeJSON}
}

// hasGitCredentials reports whether a body may be, patch or list the Secret of a Git source.
func (e *Entry) hasGitCredentials(body []byte) bool {
	about := e.event.ObjectRef
	if about == nil || about.Resource != "secrets" || about.APIGroup != "" {
		return false
	}
	prefix := gitstatus.Name("")
	return strings.HasPrefix(about.Name, prefix) || bytes.Contains(body, []byte(`"`+prefix))
}

// withoutManagedFields drops metadata.managedFields of an object, or of a list's items.
func withoutManagedFields(object []byte) []byte {
	var obj map[string]any
	if json.Unmarshal(object, &obj) != nil {
		return object
	}
	drop := func(o any) {
		if o, ok := o.(map[string]any); ok {
			if meta, ok := o["metadata"].(map[string]any); ok {
				delete(meta, "managedFields")
			}
		}
	}
	drop(obj)
	if items, ok := obj["items"].([]any); ok {
		for _, item := range items {
			drop(item)
		}
	}
	if out, err := json.Marshal(obj); err == nil {
		return out
	}
	return object
}
