// Package receiver validates the URLs of receivers, and sends messages in their formats. Any part of a URL can be a
// credential, so no error contains one.
package receiver

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
)

const (
	maxURL           = 4 << 10
	maxNamespaces    = 100
	alertmanagerPath = "/api/v2/alerts"
)

// Spec is what an administrator says about a receiver. All fields but Name and URL are optional.
type Spec struct {
	Name, URL, Type, Severity, CA string
	Namespaces                    []string
	// IncludeLog adds the last line of a failing container's log to the messages.
	IncludeLog bool
}

func (s Spec) selectsAlerts() bool { return s.Severity != "" || len(s.Namespaces) > 0 }

// Receiver is a valid Spec. It is immutable.
type Receiver struct {
	Name, Type string

	kind  Type
	url   *url.URL
	roots *x509.CertPool // nil for the system's
	mail  envelope
	// routingKey is PagerDuty's.
	routingKey string
	includeLog bool
}

// PerIncident reports whether the receiver gets a request for each alert, and none about the alerts that it already knows.
func (r *Receiver) PerIncident() bool { return r.kind.perIncident }

// TracksIncidents reports whether an alert stays open in the receiver until the alert is resolved.
func (r *Receiver) TracksIncidents() bool { return r.kind.tracksIncidents }

// Warning says why the receiver may discard the messages that it accepts. It is usually empty.
func (r *Receiver) Warning() string {
	if r.Type == Webhook && likelyType(r.url) == PagerDuty {
		return "the URL looks like PagerDuty's, which may discard the webhook format; remove the receiver, and add it with --type pagerduty"
	}
	return ""
}

// CheckName validates a receiver's name. The error does not quote it, because it may be a misplaced URL.
func CheckName(name string) error {
	if len(validation.IsDNS1123Label(name)) > 0 {
		return errors.New("a receiver's name must have 1 to 63 lower-case letters, digits and hyphens, such as ops-chat")
	}
	return nil
}

// Parse validates a Spec, and derives a missing type from the URL.
func Parse(spec Spec) (*Receiver, error) {
	if err := checkFilters(spec); err != nil {
		return nil, err
	}
	u, err := parseURL(strings.TrimSpace(spec.URL))
	if err != nil {
		return nil, err
	}
	r := &Receiver{Name: spec.Name, Type: spec.Type, url: u, includeLog: spec.IncludeLog}
	derived, _ := TypeNamed(typeOf(u))
	if r.Type == "" || (r.Type == Webhook && derived.rejectsWebhooks) {
		r.Type = derived.Name
	}
	switch {
	case r.Type == Heartbeat && spec.selectsAlerts():
		return nil, errors.New("a heartbeat gets no alerts, so it cannot select namespaces or a severity")
	case r.Type == Heartbeat && spec.IncludeLog:
		return nil, errors.New("a heartbeat gets no alerts, so it cannot include a log line")
	}
	if spec.CA != "" {
		r.roots = x509.NewCertPool()
		parsed := r.roots.AppendCertsFromPEM([]byte(spec.CA))
		if !parsed {
			return nil, errors.New("the CA has no certificate in PEM format")
		}
	}
	if err := r.complete(); err != nil {
		return nil, err
	}
	return r, nil
}

func checkFilters(spec Spec) error {
	invalid := func(namespace string) bool { return len(validation.IsDNS1123Label(namespace)) > 0 }
	switch {
	case !slices.Contains([]string{"", alert.Warning, alert.Critical}, spec.Severity):
		return errors.New("the severity must be warning or critical")
	case len(spec.Namespaces) > maxNamespaces || slices.ContainsFunc(spec.Namespaces, invalid):
		return fmt.Errorf("the namespaces must be at most %d names of namespaces, without patterns", maxNamespaces)
	}
	return CheckName(spec.Name)
}

func parseURL(text string) (*url.URL, error) {
	if len(text) > maxURL {
		return nil, fmt.Errorf("the URL exceeds the limit of %d KiB", maxURL>>10)
	}
	scheme, _, _ := strings.Cut(strings.ToLower(text), "://")
	if !slices.Contains([]string{"https", "http", "smtp", "smtps"}, scheme) {
		return nil, errors.New("the URL must begin with https://, http://, smtp:// or smtps://")
	}
	u, err := url.Parse(text)
	if err != nil || strings.ContainsAny(text, "# ") {
		return nil, errors.New("the URL is malformed: remove spaces, and percent-encode characters such as # / ? and % in a password")
	}
	if u.Hostname() == "" {
		return nil, errors.New("the URL has no hostname")
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && (err != nil || port == 0) {
		return nil, errors.New("the URL's port must be a number from 1 to 65535")
	}
	return u, nil
}

// complete checks the type, and what the type requires of the URL.
func (r *Receiver) complete() error {
	kind, known := TypeNamed(r.Type)
	if !known {
		return errors.New("the type must be " + TypeNames())
	}
	r.kind = kind
	if kind.complete != nil {
		if err := kind.complete(r); err != nil {
			return err
		}
	}
	if r.Type != Email && isMail(r.url) {
		return fmt.Errorf("the URL of the type %s must begin with https:// or http://", r.Type)
	}
	return nil
}

func (r *Receiver) completeMail() (err error) {
	r.mail, err = parseEnvelope(r.url)
	return err
}

func (r *Receiver) requirePath() error {
	if trimmedPath(r.url) == "" {
		return fmt.Errorf("the URL has no path: for %s, use the whole URL of the webhook or topic", r.Type)
	}
	return nil
}

func (r *Receiver) completeTelegram() error {
	path := trimmedPath(r.url)
	if !strings.Contains(path, "/bot") || r.url.Query().Get("chat_id") == "" {
		return errors.New("the URL must have the form " + r.kind.Example)
	}
	r.url.Path = strings.TrimSuffix(path, "/sendMessage") + "/sendMessage"
	return nil
}

func (r *Receiver) completeAlertmanager() error {
	r.url.Path = strings.TrimSuffix(trimmedPath(r.url), alertmanagerPath) + alertmanagerPath
	return nil
}
