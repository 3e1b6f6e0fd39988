package alerting_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/sdk"
)

// The status is compared with the alerts between two of the leader's searches.
const statusInterval, statusOffset = 30 * time.Second, 7 * time.Second

// status returns what a new `muster status` gets.
func (c *cluster) status() *viewv1.WatchProblemsResponse {
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	stream, err := viewv1.NewViewServiceClient(c.Client.Conn()).WatchProblems(ctx, &viewv1.WatchProblemsRequest{})
	c.check(err)
	response, err := stream.Recv()
	c.check(err)
	return response
}

// compareStatus checks that the status shows each firing alert about a problem, with the same start.
func (c *cluster) compareStatus(worlds []*world, at time.Duration) {
	list, err := c.alerts.List(c.t.Context(), &alertsv1.ListRequest{})
	c.check(err)
	status := c.status()
	for _, w := range worlds {
		var starts []time.Time
		for _, p := range slices.Concat(status.GetProblems(), status.GetRecovering()) {
			if p.GetSubject().GetNamespace() == w.namespace {
				starts = append(starts, p.GetSince().AsTime())
			}
		}
		w.starts = append(w.starts, starts...)
		for _, a := range list.GetAlerts() {
			if a.GetNamespace() != w.namespace || a.GetState() != "firing" || a.GetLabels()["id"] == "" {
				continue
			}
			if !slices.ContainsFunc(starts, a.GetSince().AsTime().Equal) && !isHandedOver(a, list, status) {
				const text = "at %v, %q fires since %v, but the starts in the status are %v"
				w.contradictions = append(w.contradictions, fmt.Sprintf(text, at, a.GetTitle(), a.GetSince().AsTime(), starts))
			}
		}
	}
}

// isHandedOver reports whether the status shows an alert's victim as a part of another incident, with that incident's start.
func isHandedOver(a *alertsv1.Alert, list *alertsv1.ListResponse, status *viewv1.WatchProblemsResponse) bool {
	for _, p := range status.GetProblems() {
		namesVictim := strings.Contains(p.String(), a.GetLabels()["name"]) || strings.Contains(a.GetCause(), "has not recovered")
		isOthers := slices.ContainsFunc(list.GetAlerts(), func(other *alertsv1.Alert) bool {
			return other.GetNamespace() == a.GetNamespace() && other.GetSince().AsTime().Equal(p.GetSince().AsTime())
		})
		if namesVictim && isOthers && p.GetSubject().GetNamespace() == a.GetNamespace() {
			return true
		}
	}
	return false
}

// unknownStarts checks that each message about a problem has a start that the status has shown.
func (w *world) unknownStarts(messages []message) (violations []string) {
	for _, m := range messages {
		for _, a := range m.Alerts {
			since, _ := time.Parse(time.RFC3339, a.Annotations["since"]) // A zero time is a violation.
			if a.firing() && a.Labels["id"] != "" && !slices.ContainsFunc(w.starts, since.Equal) {
				violations = append(violations, fmt.Sprintf("the status never showed the start %v of: %v", since, m))
			}
		}
	}
	return violations
}

// The cluster has no receiver. Its server restarts, and the pod is replaced and gets another cause.
func TestTheStatusRemembersAnOutage(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.apply("shop", namespaceManifest)
		c.apply("shop", workload{kind: "StatefulSet", name: "web", replicas: 1}.manifests()...)
		time.Sleep(2 * time.Minute)
		began := time.Now()
		c.app("web").setFault(unready)
		time.Sleep(5 * time.Minute)
		c.Servers[0].Kill()
		c.Servers[0].Start()
		c.app("web").setFault(crash)
		c.check(sdk.Delete[*corev1.Pod](c.t.Context(), c.Client, "shop", "web-0", sdk.DeleteOptions{}))
		for time.Since(began) < 14*time.Minute {
			time.Sleep(10 * time.Second)
			problems := c.status().GetProblems()
			if len(problems) != 1 || problems[0].GetSince().AsTime().Sub(began).Abs() > 10*time.Second {
				c.t.Fatalf("%v after the failure at %v, the status has %v", time.Since(began), began, problems)
			}
		}
		c.app("web").setFault(healthy)
		c.check(sdk.Delete[*corev1.Pod](c.t.Context(), c.Client, "shop", "web-0", sdk.DeleteOptions{}))
		time.Sleep(45 * time.Second)
		if status := c.status(); status.GetTotal() > 0 || len(status.GetRecovering()) != 1 {
			c.t.Errorf("after the repair, the status is %v", status)
		}
		time.Sleep(2 * time.Minute)
		if status := c.status(); status.GetTotal() > 0 || len(status.GetRecovering()) > 0 {
			c.t.Errorf("after the recovery, the status is %v", status)
		}
	})
}
