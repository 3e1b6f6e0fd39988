package receiver

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/model"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
)

const (
	// validFor is how long Alertmanager keeps an alert that is not sent again. It outlasts a failover and several retries.
	validFor = 5 * time.Minute
	// maxAlertBytes limits the alerts of one request. Many reverse proxies reject a body above 1 MiB.
	maxAlertBytes = 512 << 10
)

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

// split divides alerts among requests.
func split(alerts []wireAlert) (parts [][]wireAlert) {
	first, size := 0, 0
	for i, w := range alerts {
		encoded, _ := json.Marshal(w) // This type can be encoded.
		if size += len(encoded); size > maxAlertBytes && i > first {
			parts, first, size = append(parts, alerts[first:i]), i, len(encoded)
		}
	}
	return append(parts, alerts[first:])
}

// postable returns the bodies of requests to Alertmanager's API.
func (m Message) postable() (bodies []any) {
	var alerts []wireAlert
	for _, a := range slices.Concat(m.Superseded, m.New, m.Ongoing, m.Resolved) {
		w := m.wire(a)
		if a.Firing() {
			w.EndsAt = m.Now.Add(validFor).UTC()
		}
		if w.StartsAt.After(w.EndsAt) { // The clock was set back, and Alertmanager would reject the request.
			w.StartsAt = w.EndsAt
		}
		alerts = append(alerts, w)
	}
	for _, part := range split(alerts) {
		bodies = append(bodies, part)
	}
	return bodies
}

// webhooks returns bodies in version 4 of Alertmanager's webhook format, with all of a receiver's alerts as one group. The
// alerts that are not news only fill the last body.
func (m Message) webhooks(name string) (bodies []any) {
	var all []wireAlert
	for _, a := range slices.Concat(m.Superseded, m.New, m.Resolved, m.Ongoing) {
		w := m.wire(a)
		w.Status, w.Fingerprint = a.State(), model.Fingerprint(model.LabelsToSignature(w.Labels)).String()
		all = append(all, w)
	}
	status := "resolved"
	if len(m.New)+len(m.Ongoing) > 0 {
		status = "firing"
	}
	news := len(all) - len(m.Ongoing)
	for _, alerts := range split(all) {
		labels, annotations := maps.Clone(alerts[0].Labels), maps.Clone(alerts[0].Annotations)
		for _, w := range alerts {
			maps.DeleteFunc(labels, func(name, value string) bool { return w.Labels[name] != value })
			maps.DeleteFunc(annotations, func(name, value string) bool { return w.Annotations[name] != value })
		}
		bodies = append(bodies, object{
			"version": "4", "receiver": name, "status": status, "alerts": alerts, "truncatedAlerts": len(all) - len(alerts),
			"groupKey": `{}:{cluster="` + m.Cluster + `"}`, "groupLabels": object{"cluster": m.Cluster},
			"commonLabels": labels, "commonAnnotations": annotations, "externalURL": m.Dashboard,
		})
		if news -= len(alerts); news <= 0 {
			break
		}
	}
	return bodies
}
