//go:build long

package upgrade_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"github.com/musterhq/muster/integration/framework/machines"
	"github.com/musterhq/muster/internal/testing/poll"
)

// receiver is a webhook that records alerts.
type receiver struct {
	url string

	mutex sync.Mutex
	// alerts has each received "STATUS ALERTNAME" once. A failover may repeat a message.
	alerts []string
}

func newReceiver(t *testing.T, m *machines.Machine) *receiver {
	r := &receiver{}
	server := &httptest.Server{Listener: m.Listen(t, m.Address+":9000"), Config: &http.Server{Handler: r}}
	server.Start()
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	var message struct {
		Alerts []struct {
			Status string
			Labels struct{ Alertname string }
		}
	}
	if err := json.NewDecoder(request.Body).Decode(&message); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r.mutex.Lock()
	defer r.mutex.Unlock()
	for _, alert := range message.Alerts {
		r.alerts = append(r.alerts, alert.Status+" "+alert.Labels.Alertname)
	}
	slices.Sort(r.alerts)
	r.alerts = slices.Compact(r.alerts)
}

// reset forgets the alerts so far.
func (r *receiver) reset() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.alerts = nil
}

// await waits until exactly these alerts have been received. They must be sorted.
func (r *receiver) await(t *testing.T, want ...string) {
	t.Helper()
	poll.NoError(t, func() error {
		r.mutex.Lock()
		defer r.mutex.Unlock()
		if !slices.Equal(r.alerts, want) {
			return fmt.Errorf("the receiver has %q, want %q", r.alerts, want)
		}
		return nil
	})
}
