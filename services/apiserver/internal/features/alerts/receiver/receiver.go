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

// The types of receivers.
const (
	Email        = "email"
	Slack        = "slack"
	Discord      = "discord"
	Ntfy         = "ntfy"
	Telegram     = "telegram"
	Webhook      = "webhook"
	Alertmanager = "alertmanager"
	// Heartbeat gets no alerts. It is requested regularly, and its service raises an alarm when the requests stop.
	Heartbeat = "heartbeat"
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
}

// Receiver is a valid Spec. It is immutable.
type Receiver struct {
	Name, Type string

	url   *url.URL
	roots *x509.CertPool // nil for the system's
	mail  envelope
}

// CheckName validates a receiver's name. The error does not quote it, because it may be a misplaced URL.
func CheckName(name string) error {
	if len(validation.IsDNS1123Label(name)) > 0 {
		return errors.New("a receiver's name must have 1 to 63 lower-case letters, digits and hyphens, such as ops-chat")
	}
	return nil
}

// Parse validates a Spec, and derives a missing type from the URL.
func Parse(spec Spec) (r *Receiver, err error) {
	if err := checkFilters(spec); err != nil {
		return nil, err
	}
	r = &Receiver{Name: spec.Name, Type: spec.Type}
	if r.url, err = parseURL(strings.TrimSpace(spec.URL)); err != nil {
		return nil, err
	}
	if r.Type == "" {
		r.Type = typeOf(r.url)
	}
	if r.Type == Heartbeat && (spec.Severity != "" || len(spec.Namespaces) > 0) {
		return nil, errors.New("a heartbeat gets no alerts, so it cannot select namespaces or a severity")
	}
	if spec.CA != "" {
		if r.roots = x509.NewCertPool(); !r.roots.AppendCertsFromPEM([]byte(spec.CA)) {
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

func typeOf(u *url.URL) string {
	host := strings.ToLower(u.Hostname())
	within := func(domain string) bool { return strings.HasSuffix("."+host, "."+domain) }
	switch {
	case strings.HasPrefix(u.Scheme, "smtp"):
		return Email
	case within("slack.com"):
		return Slack
	case within("discord.com") || within("discordapp.com"):
		return Discord
	case within("telegram.org"):
		return Telegram
	case strings.HasPrefix(host, "ntfy."):
		return Ntfy
	case strings.HasSuffix(strings.TrimRight(u.Path, "/"), alertmanagerPath), u.Port() == "9093" && strings.Trim(u.Path, "/") == "":
		return Alertmanager
	case within("hc-ping.com") || strings.HasPrefix(u.Path, "/api/push/"): // Healthchecks and Uptime Kuma
		return Heartbeat
	}
	return Webhook
}

// complete checks what the receiver's type requires of the URL, and adds what can be omitted.
func (r *Receiver) complete() (err error) {
	path := strings.TrimRight(r.url.Path, "/")
	switch r.Type {
	case Email:
		r.mail, err = parseEnvelope(r.url)
		return err
	case Slack, Discord, Ntfy:
		if path == "" {
			return fmt.Errorf("the URL has no path: for %s, use the whole URL of the webhook or topic", r.Type)
		}
	case Telegram:
		if !strings.Contains(path, "/bot") || r.url.Query().Get("chat_id") == "" {
			return errors.New("the URL must have the form https://api.telegram.org/botTOKEN/sendMessage?chat_id=ID")
		}
		r.url.Path = strings.TrimSuffix(path, "/sendMessage") + "/sendMessage"
	case Alertmanager:
		r.url.Path = strings.TrimSuffix(path, alertmanagerPath) + alertmanagerPath
	case Webhook, Heartbeat:
	default:
		return errors.New("the type must be email, slack, discord, ntfy, telegram, webhook, alertmanager or heartbeat")
	}
	if strings.HasPrefix(r.url.Scheme, "smtp") {
		return fmt.Errorf("the URL of the type %s must begin with https:// or http://", r.Type)
	}
	return nil
}
