package combined_test

import (
	"encoding/json"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/rollout"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
)

// pager is a receiver of alerts. It has Alertmanager's API, because the messages to other receivers have a rate limit that all
// scripts would share.
type pager struct {
	mu sync.Mutex
	// open has the firing alerts by namespace and ID.
	open map[string]map[string]page
}

type page struct {
	name, text string
	arrived    time.Time
}

func addPager(t *testing.T, c *sim.Cluster) *pager {
	const address = "10.3.0.9:9093"
	listener, err := c.Net.Listen(address)
	if err != nil {
		t.Fatal(err)
	}
	p := &pager{open: map[string]map[string]page{}}
	server := &http.Server{Handler: p}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	request := &alertsv1.AddReceiverRequest{Name: "pager", Url: "http://" + address, SkipTest: true}
	if _, err := alertsv1.NewAlertServiceClient(c.Client.Conn()).AddReceiver(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *pager) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var alerts []struct {
		Labels, Annotations map[string]string
		EndsAt              time.Time
	}
	if json.NewDecoder(r.Body).Decode(&alerts) != nil {
		return // The sender was killed during the request.
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range alerts {
		namespace, id := a.Labels["namespace"], a.Labels["id"]
		if p.open[namespace] == nil {
			p.open[namespace] = map[string]page{}
		}
		if _, known := p.open[namespace][id]; !a.EndsAt.After(time.Now()) {
			delete(p.open[namespace], id)
		} else if !known {
			p.open[namespace][id] = page{a.Labels["alertname"], a.Annotations["description"], time.Now()}
		}
	}
}

// check: a workload that works causes no new alert, and a rollback causes an alert.
func (p *pager) check(w *world) {
	now := w.now
	healthy := now.workload != nil && now.runs(now.version) && now.count(podView.healthy) == now.replicas && !now.failed()
	works := w.lasts("works", healthy && w.broken == "", 30*time.Second)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range p.open[w.namespace] {
		// An eviction remains a problem for ten minutes. A one-shot program leaves its NodePort Service without a backend.
		justified := a.name == "Evicted" || (a.name == "Stopped" && w.has("one-shot"))
		if works && time.Since(a.arrived) <= tick && !justified {
			w.violate("false-alert", "%s: %s", a.name, a.text)
		}
	}
	rolledBack := now.state.Phase == rollout.RolledBack && !now.paused
	if w.lasts("rolled back", rolledBack, 140*time.Second) && len(p.open[w.namespace]) == 0 {
		w.violate("missing-alert", "%s", now.state.Message)
	}
}
