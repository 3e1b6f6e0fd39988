package receiver

import (
	"encoding/json"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
)

const (
	// validFor is how long Alertmanager keeps an alert that is not sent again. It outlasts a failover and several retries.
	validFor = 5 * time.Minute
	// maxWebhookAlerts limits the size of a webhook's request.
	maxWebhookAlerts = 1000
	// suppressEmbeds is Discord's flag against the previews of links.
	suppressEmbeds = 1 << 2
)

// content is an HTTP request.
type content struct {
	method, url string
	header      http.Header
	body        []byte
}

type object = map[string]any

func (r *Receiver) content(m Message) content {
	c := content{method: http.MethodPost, url: r.url.String(), header: http.Header{"Content-Type": {"application/json"}}}
	var body any
	switch r.Type {
	case Heartbeat:
		return content{method: http.MethodGet, url: c.url, header: http.Header{}}
	case Ntfy:
		c.header, c.body = ntfyHeader(m), []byte(m.text(styleOf(Ntfy)))
		return c
	case Slack:
		body = object{"text": m.text(styleOf(Slack)), "mrkdwn": false, "unfurl_links": false, "unfurl_media": false}
	case Discord:
		// Without wait, Discord reports success before it has stored the message.
		target, query := *r.url, r.url.Query()
		query.Set("wait", "true")
		target.RawQuery = query.Encode()
		c.url = target.String()
		body = object{"content": m.text(styleOf(Discord)), "allowed_mentions": object{"parse": []string{}}, "flags": suppressEmbeds}
	case Telegram:
		fields := object{"disable_web_page_preview": true}
		for name, values := range r.url.Query() {
			fields[name] = values[0]
		}
		fields["text"], body = m.text(styleOf(Telegram)), fields
		delete(fields, "parse_mode")
		target := *r.url
		target.RawQuery = ""
		c.url = target.String()
	case Alertmanager:
		body = m.postable()
	default:
		body = m.webhook(r.Name)
	}
	c.body, _ = json.Marshal(body) // These types can be encoded.
	return c
}

func ntfyHeader(m Message) http.Header {
	header := http.Header{"Content-Type": {"text/plain; charset=utf-8"}, "Title": {encodeHeader(m.subject())}}
	first := slices.Concat(m.New, m.Resolved)[0]
	if first.Firing() && first.Severity == alert.Critical {
		header.Set("Priority", "high")
	}
	if m.Dashboard != "" {
		header.Set("Click", m.link(first.Path))
	}
	return header
}

// encodeHeader encodes a line as in RFC 2047. Text that looks encoded already must not be decoded.
func encodeHeader(line string) string {
	return mime.BEncoding.Encode("utf-8", strings.ReplaceAll(line, "=?", "= ?"))
}

// wireAlert is an alert in Alertmanager's API and in its webhooks, which add the status and the fingerprint.
type wireAlert struct {
	Status       string            `json:"status,omitempty"`
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations"`
	StartsAt     time.Time         `json:"startsAt"`
	EndsAt       time.Time         `json:"endsAt"`
	GeneratorURL string            `json:"generatorURL"`
	Fingerprint  string            `json:"fingerprint,omitempty"`
}

func (m Message) wire(a alert.Alert) wireAlert {
	labels := map[string]string{"cluster": m.Cluster}
	maps.Copy(labels, a.Labels)
	return wireAlert{Labels: labels, Annotations: Annotations(a), StartsAt: a.Fired.UTC(), EndsAt: a.Ended.UTC(),
		GeneratorURL: m.link(a.Path)}
}

// Annotations returns an alert's texts under the names that Prometheus' users expect.
func Annotations(a alert.Alert) map[string]string {
	all := map[string]string{"summary": a.Title, "description": a.Cause, "affects": a.Affects, "next_step": a.Next, "command": a.Command}
	maps.Copy(all, a.Annotations)
	maps.DeleteFunc(all, func(_, text string) bool { return text == "" })
	return all
}

func (m Message) postable() (alerts []wireAlert) {
	for _, a := range slices.Concat(m.New, m.Ongoing, m.Resolved) {
		w := m.wire(a)
		if a.Firing() {
			w.EndsAt = m.Now.Add(validFor).UTC()
		}
		if w.StartsAt.After(w.EndsAt) { // The clock was set back, and Alertmanager would reject the request.
			w.StartsAt = w.EndsAt
		}
		alerts = append(alerts, w)
	}
	return alerts
}

// webhook returns version 4 of Alertmanager's webhook, with all of a receiver's alerts as one group.
func (m Message) webhook(name string) object {
	all, status := slices.Concat(m.New, m.Resolved, m.Ongoing), "resolved"
	var alerts []wireAlert
	for _, a := range all[:min(len(all), maxWebhookAlerts)] {
		w := m.wire(a)
		w.Status, w.Fingerprint = a.State(), model.Fingerprint(model.LabelsToSignature(w.Labels)).String()
		alerts = append(alerts, w)
	}
	if slices.ContainsFunc(all, alert.Alert.Firing) {
		status = "firing"
	}
	labels, annotations := maps.Clone(alerts[0].Labels), maps.Clone(alerts[0].Annotations)
	for _, w := range alerts {
		maps.DeleteFunc(labels, func(name, value string) bool { return w.Labels[name] != value })
		maps.DeleteFunc(annotations, func(name, value string) bool { return w.Annotations[name] != value })
	}
	return object{
		"version": "4", "receiver": name, "status": status, "alerts": alerts, "truncatedAlerts": len(all) - len(alerts),
		"groupKey": `{}:{cluster="` + m.Cluster + `"}`, "groupLabels": object{"cluster": m.Cluster},
		"commonLabels": labels, "commonAnnotations": annotations, "externalURL": m.Dashboard,
	}
}
