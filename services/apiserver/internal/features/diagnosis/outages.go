package diagnosis

import (
	"maps"
	"time"

	"github.com/musterhq/muster/internal/model/finding"
)

// maxSilence is how long an outage lasts without any request.
const maxSilence = time.Hour

// outage is a backend most of whose last requests have failed. On a quiet site, the problem RouteErrors ends between two
// visitors, but its alert must not resolve.
type outage struct {
	// id is that of the problem, and last is the time of the last failure.
	id   string
	last time.Time
	// resumed is set if the outage may be that of another route to the same Service.
	resumed bool
}

// problemID returns the ID of a backend's RouteErrors. All routes of a Service share it.
func (key routeBackend) problemID() string {
	if key.service == "" {
		return key.route.id(finding.RouteErrors)
	}
	return ref{services, key.route.namespace, key.service}.id(finding.RouteErrors)
}

// resumeOutage continues an outage that an earlier leader has announced. endOutages corrects its last failure, unless that
// is older than the measurements.
func (s *routeRules) resumeOutage(key routeBackend) {
	if s.announced != nil && s.announced(key.problemID()) {
		s.outages[key] = outage{id: key.problemID(), last: s.now.Add(-recently), resumed: true}
		s.traffic = nil // It lacks the successes of this backend.
	}
}

// endOutages forgets the outages after which a request has succeeded, or the backend has changed.
func (s *routeRules) endOutages() {
	ended := map[string]bool{}
	for key, o := range s.outages {
		succeeded := false
		for _, i := range s.measuredTraffic()[key] {
			switch {
			case !i.End.After(o.last):
			case len(i.Faults) > 0:
				o.last = i.End
				o.resumed = false
				succeeded = false
			case i.Requests > 0:
				succeeded = true
			}
		}
		s.outages[key] = o
		route := lookUp(s.scan, key.route)
		if succeeded || route == nil || s.past(o.last, maxSilence) || s.changedSince(key, modified(route), o.last) {
			delete(s.outages, key)
			ended[o.id] = true
		}
	}
	maps.DeleteFunc(s.outages, func(_ routeBackend, o outage) bool { return o.resumed && ended[o.id] })
	for key := range s.outages {
		s.downForClients = with(s.downForClients, s.backendOf(key).workload)
	}
}

// changedSince reports whether a backend has changed after a failure, or has another problem by now.
func (s *routeRules) changedSince(key routeBackend, routeChanged, failure time.Time) bool {
	b := s.backendOf(key)
	return latest(routeChanged, b.changed, b.ready).After(failure) || s.causes[key] != nil || b.stopped
}
