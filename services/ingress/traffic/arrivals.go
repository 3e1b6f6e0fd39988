package traffic

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// Arrivals counts requests for autoscaling. Unlike Meters, it counts a request when it arrives, it reports
// idle objects, and it can be read for one namespace. The zero value is ready to use.
type Arrivals struct {
	mu         sync.Mutex
	namespaces map[string]map[ingressconfig.Source]*arrivals
}

type arrivals struct {
	count atomic.Uint64
	users int
}

// Use returns the counter of a route's object or of a Service. It exists until every user has called release.
func (a *Arrivals) Use(of ingressconfig.Source) (count *atomic.Uint64, release func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.namespaces == nil {
		a.namespaces = map[string]map[ingressconfig.Source]*arrivals{}
	}
	if a.namespaces[of.Namespace] == nil {
		a.namespaces[of.Namespace] = map[ingressconfig.Source]*arrivals{}
	}
	all := a.namespaces[of.Namespace]
	if all[of] == nil {
		all[of] = &arrivals{}
	}
	c := all[of]
	c.users++
	return &c.count, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		c.users--
		if c.users == 0 {
			delete(all, of)
			if len(all) == 0 {
				delete(a.namespaces, of.Namespace)
			}
		}
	}
}

// ServeHTTP serves ingressconfig.ArrivalsPath.
func (a *Arrivals) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var text []byte
	a.mu.Lock()
	for of, c := range a.namespaces[r.URL.Query().Get("namespace")] {
		text = fmt.Appendf(text, "%s{kind=%q,name=%q} %d\n", ingressconfig.ArrivalsMetric, of.Kind, of.Name, c.count.Load())
	}
	a.mu.Unlock()
	w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	_, _ = w.Write(text)
}
