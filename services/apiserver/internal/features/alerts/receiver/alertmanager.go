package receiver

import (
	"encoding/json"
	"fmt"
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
	return wireAlert{
		Labels:       m.labels(a),
		Annotations:  m.annotations(a),
		StartsAt:     a.Fired.UTC(),
		EndsAt:       a.Ended.UTC(),
		GeneratorURL: m.link(a.Path),
	}
}

// labels are an alert's identity for a program, so an additional label would duplicate the alerts that are open.
func (m Message) labels(a alert.Alert) map[string]string {
	labels := map[string]string{"cluster": m.Cluster}
	maps.Copy(labels, a.Labels)
	return labels
}

// annotations adds to an alert's Annotations what only receivers get.
func (m Message) annotations(a alert.Alert) map[string]string {
	all := map[string]string{"cluster_name": m.ClusterName}
	if a.Source == alert.Problems {
		all["since"] = a.Began().UTC().Format(time.RFC3339)
	}
	if a.Firing() {
		all["update"] = a.Update()
		all[outputAnnotation] = m.outputs[a.ID]
		all[logAnnotation] = m.logs[a.ID]
	}
	maps.DeleteFunc(all, func(_, text string) bool { return text == "" })
	maps.Copy(all, Annotations(a))
	return all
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
	var first, size int
	for i, w := range alerts {
		encoded, _ := json.Marshal(w) // This type can be encoded.
		size += len(encoded)
		if size > maxAlertBytes && i > first {
			parts = append(parts, alerts[first:i])
			first = i
			size = len(encoded)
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

// webhook returns a message about one incident in version 4 of Alertmanager's webhook format. On-call tools open an
// incident for each groupKey, and close it at the status "resolved".
func (m Message) webhook(name string) object {
	incident := slices.Concat(m.New, m.Resolved)[0]
	labels := m.labels(incident)
	annotations := m.annotations(incident)
	var alerts []wireAlert
	// Some programs read only the first alert, so the superseded labels come last.
	for _, a := range slices.Concat(m.New, m.Resolved, m.Superseded) {
		w := m.wire(a)
		w.Status = a.State()
		w.Fingerprint = model.Fingerprint(model.LabelsToSignature(w.Labels)).String()
		alerts = append(alerts, w)
		maps.DeleteFunc(labels, func(name, value string) bool { return w.Labels[name] != value })
		maps.DeleteFunc(annotations, func(name, value string) bool { return w.Annotations[name] != value })
	}
	groupLabels := m.labels(incident)
	delete(groupLabels, "severity") // It may rise during the incident.
	return object{
		"version":           "4",
		"receiver":          name,
		"status":            incident.State(),
		"alerts":            alerts,
		"truncatedAlerts":   0,
		"groupKey":          fmt.Sprintf("{}:{cluster=%q, id=%q}", m.Cluster, incident.ID),
		"groupLabels":       groupLabels,
		"commonLabels":      labels,
		"commonAnnotations": annotations,
		"externalURL":       m.Dashboard,
	}
}
