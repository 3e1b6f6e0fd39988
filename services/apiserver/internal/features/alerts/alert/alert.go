// Package alert decides when alerts fire and resolve, and what is due for each receiver. It has no clock and does no I/O.
package alert

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/musterhq/muster/internal/text/clip"
)

// The severities.
const (
	Info     = "info"
	Warning  = "warning"
	Critical = "critical"
)

// Problems is the source of the alerts about problems. The other sources are rules.
const Problems = "problems"

// Description is what a source says about an alert.
type Description struct {
	Name     string `json:"name"`
	Severity string `json:"severity"`
	// Namespace decides who may see and silence the alert. It is empty unless the alert concerns only that namespace.
	Namespace string `json:"namespace,omitempty"`
	// Namespaces are all namespaces that the alert concerns, for the receivers' filters.
	Namespaces []string          `json:"namespaces,omitempty"`
	Labels     map[string]string `json:"labels"`

	Title   string `json:"title"`
	Cause   string `json:"cause,omitempty"`
	Affects string `json:"affects,omitempty"`
	Next    string `json:"next,omitempty"`
	Command string `json:"command,omitempty"`
	// Path is the alert's page in the dashboard.
	Path string `json:"path"`
	// Annotations and Value are those of a rule's result.
	Annotations map[string]string `json:"annotations,omitempty"`
	Value       string            `json:"value,omitempty"`
	// Onset is when a problem began, which may be hours before it is found. Subject is the object to look at first.
	Onset   time.Time `json:"onset,omitzero"`
	Subject Subject   `json:"subject,omitzero"`
	// Output is what a failing program has printed. Like a log line, it is not stored, and only some receivers get it.
	Output string `json:"-"`
	// LastLogLine returns the last line of the failing container's log, or "". It may be nil, and may block briefly.
	LastLogLine func() string `json:"-"`
}

// Subject refers to an object.
type Subject struct {
	Workload
	Resource string `json:"resource"`
}

// Alert is pending from Since, firing from Fired, and resolved from Ended. Its maps are replaced, never modified.
type Alert struct {
	Description
	ID     string `json:"id"`
	Source string `json:"source"`

	Since time.Time `json:"since"`
	Fired time.Time `json:"fired,omitzero"`
	// Cleared is when a firing alert was first missed by its source.
	Cleared time.Time `json:"cleared,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`
	// Seen is when this server last found the alert. It is not stored.
	Seen time.Time `json:"-"`
	// Tentative is that of the last Finding, and is also set while only victims keep the alert open. It is not stored.
	Tentative bool `json:"-"`
	// Notices has the receivers that are owed the resolution, by Audience.ID.
	Notices map[string]Notice `json:"notices,omitempty"`
	// Incident is zero for the alert of a rule.
	Incident Incident `json:"incident,omitzero"`

	// update is set only in a Batch.
	update   string
	receipts []Receipt
}

// Notice is the last message that a receiver has accepted about an alert. It is zero if sending has only been attempted.
type Notice struct {
	At       time.Time `json:"at,omitzero"`
	Severity string    `json:"severity,omitempty"`
	// Revision is the incident's, and Updates counts the updates since the last reminder.
	Revision int `json:"revision,omitempty"`
	Updates  int `json:"updates,omitempty"`
}

// Firing reports whether the alert has fired, and has not resolved.
func (a Alert) Firing() bool { return !a.Fired.IsZero() && a.Ended.IsZero() }

// Began returns the start of the alert, as messages and `muster status` show it.
func (a Alert) Began() time.Time { return cmp.Or(a.Onset, a.Since) }

// State returns "pending" or "firing", as in Prometheus, or "resolved".
func (a Alert) State() string {
	switch {
	case a.Fired.IsZero():
		return "pending"
	case a.Ended.IsZero():
		return "firing"
	}
	return "resolved"
}

// Compare orders firing alerts before the others, then by severity, then problems before the results of rules, and then
// newest first.
func Compare(a, b Alert) int {
	return cmp.Or(cmp.Compare(a.State(), b.State()), cmp.Compare(rank(b.Severity), rank(a.Severity)),
		problemsFirst(a, b), b.Since.Compare(a.Since), cmp.Compare(a.ID, b.ID))
}

// problemsFirst keeps a tenant's rules from displacing a problem where the number of alerts is limited.
func problemsFirst(a, b Alert) int {
	switch {
	case a.Source == Problems && b.Source != Problems:
		return -1
	case a.Source != Problems && b.Source == Problems:
		return 1
	}
	return 0
}

// rank returns -1 for an empty severity.
func rank(severity string) int { return slices.Index([]string{Info, Warning, Critical}, severity) }

// ID returns an identifier of 64 bits, which is the size of Alertmanager's fingerprints.
func ID(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\xff")))
	return hex.EncodeToString(sum[:8])
}

// Passed reports whether d has passed since t. It allows for the jitter of a periodic caller, and does not wait for a
// time that a wrong clock has put in the future.
func Passed(t time.Time, d time.Duration, now time.Time) bool {
	elapsed := now.Sub(t)
	return elapsed >= d-time.Second || elapsed < -10*time.Minute
}

// Clip returns valid UTF-8 of at most limit bytes, in which a question mark stands for invalid bytes.
func Clip(text string, limit int) string { return clip.Ellipsis(strings.ToValidUTF8(text, "?"), limit) }

// Line is Clip for text that must not start a line or reverse the direction of writing.
func Line(text string, limit int) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) {
			return ' '
		}
		return r
	}, Clip(text, limit)))
}
