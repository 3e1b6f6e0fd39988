package view

import (
	"context"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/access"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/evidence"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

type assessRequests func() diagnosis.Requests

// conditionOf returns what every list and badge shows: the worse of an item's own condition and that of its requests.
func (s *snapshot) conditionOf(it *item) condition {
	own := s.ownConditionOf(it)
	resource := it.entry.Key.Resource
	if s.requests == nil || own.health == viewv1.Health_HEALTH_INACTIVE || !diagnosis.ServesRequests(resource) {
		return own
	}
	health, status := s.requests().Of(resource, it.namespace, it.name)
	if health > own.health {
		return condition{health, status}
	}
	return own
}

// requestMeter supplies one call with the nodes' measurements. It fetches them in the background, so that a slow node
// delays no table. It holds nothing until the call shows an object that serves requests.
type requestMeter struct {
	service   *Service
	user      access.User
	namespace string
	call      context.Context
	cancel    context.CancelFunc

	collector *evidence.Collector
	caches    map[string]*cache
	releases  []func()
	// fetch ends with the fetch whose result no refresh has seen yet. It may be nil.
	fetch   context.Context
	fetches sync.WaitGroup
}

func (s *Service) newRequestMeter(ctx context.Context, user access.User, namespace string) *requestMeter {
	ctx, cancel := context.WithCancel(ctx)
	return &requestMeter{service: s, user: user, namespace: namespace, call: ctx, cancel: cancel}
}

func (m *requestMeter) close() {
	m.cancel()
	m.fetches.Wait()
	for _, release := range m.releases {
		release()
	}
}

func (m *requestMeter) hold() {
	collector, _, releaseCollector := m.service.evidence.hold("")
	caches, releaseCaches := m.service.holdCaches(diagnosis.Resources())
	m.collector = collector
	m.caches = caches
	m.releases = []func(){releaseCollector, releaseCaches}
}

// assess uses the cached measurements, and starts to renew those that are outdated.
func (m *requestMeter) assess() diagnosis.Requests {
	if m.service.config.ConnectNode == nil {
		return nil
	}
	if m.collector == nil {
		m.hold()
	}
	snap := m.service.newSnapshot(m.user, m.caches)
	reader := m.collector.Reader(m.service.nodeStates(snap), snap.now)
	source := problemSource{Evidence: reader, snap: snap, decoded: map[*state.Entry]metav1.Object{}}
	requests := diagnosis.AssessRequests(source, m.namespace, snap.now)
	if reader.Lacks() && m.fetch == nil {
		ctx, done := context.WithCancel(m.call)
		m.fetch = ctx
		m.fetches.Go(func() {
			defer done()
			m.collector.Fetch(ctx, reader, m.service.connectNode)
		})
	}
	return requests
}

// untilFetched returns a context that ends with the call, or when new measurements have arrived.
func (m *requestMeter) untilFetched() context.Context {
	fetch := m.fetch
	if fetch == nil {
		return m.call
	}
	if fetch.Err() != nil {
		m.fetch = nil
	}
	return fetch
}
