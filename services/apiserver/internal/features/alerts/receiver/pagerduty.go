package receiver

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
)

const (
	pagerDutyEventsPath = "/v2/enqueue"
	routingKeyParameter = "routing_key"
	// maxSummary leaves room for the cluster's name within PagerDuty's limit of 1,024 characters.
	maxSummary = 900
)

// completePagerDuty takes the routing key from the URL's query, or from the path of an integration URL.
func (r *Receiver) completePagerDuty() error {
	path := trimmedPath(r.url)
	r.routingKey = r.url.Query().Get(routingKeyParameter)
	if match := pagerDutyPath.FindStringSubmatch(path); match != nil {
		r.routingKey = cmp.Or(r.routingKey, match[1])
		path = strings.TrimSuffix(path, match[0])
	}
	if r.routingKey == "" {
		return errors.New("the URL must have the form https://events.pagerduty.com/v2/enqueue?routing_key=KEY")
	}
	r.url.Path = path + pagerDutyEventsPath
	return nil
}

// pagerDutyEvents returns bodies for version 2 of the Events API. A second trigger with the same key updates the alert.
func (m Message) pagerDutyEvents(routingKey string) (bodies []any) {
	event := func(action string, a alert.Alert) object {
		return object{"routing_key": routingKey, "event_action": action, "dedup_key": "muster/" + m.Cluster + "/" + a.ID}
	}
	for _, a := range m.New {
		trigger := event("trigger", a)
		trigger["payload"] = m.pagerDutyPayload(a)
		trigger["client"] = "Muster"
		if m.Dashboard != "" {
			trigger["client_url"] = m.link(a.Path)
		}
		bodies = append(bodies, trigger)
	}
	for _, a := range m.Resolved {
		bodies = append(bodies, event("resolve", a))
	}
	return bodies
}

func (m Message) pagerDutyPayload(a alert.Alert) object {
	details := object{"labels": m.labels(a)}
	for name, text := range m.annotations(a) {
		details[name] = text
	}
	payload := object{
		"summary":        m.withCluster(alert.Line(headline(a), maxSummary)),
		"source":         cmp.Or(m.ClusterName, "Muster"),
		"severity":       a.Severity, // PagerDuty knows all of Muster's severities.
		"timestamp":      a.Began().UTC().Format(time.RFC3339),
		"class":          a.Name,
		"custom_details": details,
	}
	if a.Namespace != "" {
		payload["group"] = a.Namespace
	}
	return payload
}
