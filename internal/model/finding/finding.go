// Package finding describes the cause of a failure as data. The component that knows a cause attaches a Finding to its
// message, and everything that shows or acts on the cause reads the Finding. The message can then be reworded freely.
//
// The events of kubelets and of other controllers have no findings, so readers use package message/cause, which falls back to
// the message.
package finding

import (
	"encoding/json"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
)

// Annotation lists an event's findings in JSON. The list is empty if the message has no cause
// that a reader should act on.
const Annotation = "muster.io/findings"

// maxAnnotation limits the value of Annotation, in bytes.
const maxAnnotation = 8 << 10

// Finding is one cause.
type Finding struct {
	Code Code `json:"code"`
	// Subject is the object at fault, if that is not the object that the message is about.
	Subject  Subject  `json:"subject,omitzero"`
	Severity Severity `json:"severity,omitempty"`
	Args     Args     `json:"args,omitzero"`
}

// Subject is an object in the namespace of the message's object, or an object without a namespace.
type Subject struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
}

// Severity is the effect of a cause. It is empty if the component cannot know the effect: a container that cannot start
// fails a workload only if no other replica works.
type Severity string

// The severities.
const (
	// Degraded means that the object works in part, or will stop working.
	Degraded Severity = "Degraded"
	// Failing means that the object does not do its work.
	Failing Severity = "Failing"
)

// Args are the details of a finding. Each Code and Fault says which fields it sets.
type Args struct {
	// Fault distinguishes the variants of a Code.
	Fault     Fault  `json:"fault,omitempty"`
	Container string `json:"container,omitempty"`
	// Probe is Liveness, Readiness or Startup.
	Probe string `json:"probe,omitempty"`
	// Key is a key of a ConfigMap, a Secret or a taint, or the name of a resource such as memory.
	Key string `json:"key,omitempty"`
	// Value is the value of a taint.
	Value string `json:"value,omitempty"`
	// Host is a hostname or an IP address.
	Host string `json:"host,omitempty"`
	Port uint16 `json:"port,omitempty"`
	// Nodes is a number of nodes.
	Nodes int `json:"nodes,omitempty"`
	// Status is an HTTP status code.
	Status     int         `json:"status,omitempty"`
	Connection *Connection `json:"connection,omitempty"`
	Usage      *Usage      `json:"usage,omitempty"`
	// Detail is text to quote, such as another program's error. No reader parses it.
	Detail string `json:"detail,omitempty"`
}

// Connection is a connection that NetworkPolicies have denied.
type Connection struct {
	Protocol string `json:"protocol"`
	// From and To are IP addresses. ToName describes the owner of To, if that is known.
	From   string `json:"from"`
	To     string `json:"to"`
	ToName string `json:"toName,omitempty"`
	Port   uint16 `json:"port"`
	// DNS is set if To is the cluster DNS.
	DNS      bool     `json:"dns,omitempty"`
	Policies []string `json:"policies"`
}

// Usage is the state of a ResourceQuota. Each field is a list such as "cpu=2,pods=1".
type Usage struct {
	Requested string `json:"requested"`
	Used      string `json:"used"`
	Limit     string `json:"limit"`
}

// Error is a message with the findings that it describes. An event that has an Error among its arguments, also a
// wrapped one, gets the Annotation.
type Error struct {
	Err      error
	Findings []Finding
}

// Errorf returns a message with one finding.
func (f Finding) Errorf(format string, args ...any) error {
	return f.Wrap(fmt.Errorf(format, args...))
}

// Wrap attaches the finding to an error, whose text stays the same.
func (f Finding) Wrap(err error) error { return &Error{Err: err, Findings: []Finding{f}} }

// With attaches findings to an error, whose text stays the same. Without findings, it returns the error itself.
func With(err error, findings []Finding) error {
	if len(findings) == 0 {
		return err
	}
	return &Error{Err: err, Findings: findings}
}

func (e *Error) Error() string { return e.Err.Error() }

func (e *Error) Unwrap() error { return e.Err }

// EventAnnotations implements events.Annotated.
func (e *Error) EventAnnotations() map[string]string {
	return map[string]string{Annotation: encode(e.Findings)}
}

// encode omits the last findings of a list that exceeds the size limit.
func encode(findings []Finding) string {
	list := []byte("[")
	for i, f := range findings {
		item, _ := json.Marshal(f) // A Finding always encodes.
		if len(list)+len(item)+len(",]") > maxAnnotation {
			break
		}
		if i > 0 {
			list = append(list, ',')
		}
		list = append(list, item...)
	}
	return string(list) + "]"
}

// In returns the findings of the outermost Error that err wraps.
func In(err error) []Finding {
	if found, ok := errors.AsType[*Error](err); ok {
		return found.Findings
	}
	return nil
}

// Attached returns the findings in an event's Annotation. It returns false if the annotation is missing or invalid.
func Attached(event metav1.Object) (findings []Finding, ok bool) {
	return decode(event.GetAnnotations()[Annotation])
}

func decode(text string) (findings []Finding, ok bool) {
	if text == "" || len(text) > maxAnnotation {
		return nil, false
	}
	if err := bounded.UnmarshalJSON([]byte(text), &findings); err != nil {
		return nil, false
	}
	return findings, true
}

// First returns the first finding, or the zero Finding.
func First(findings []Finding) Finding {
	if len(findings) == 0 {
		return Finding{}
	}
	return findings[0]
}
