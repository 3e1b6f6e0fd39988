package aggregation

import (
	"context"
	"fmt"
	"sync"
	"time"

	apiregistrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry/apiregistration"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// pollInterval is how often a server checks for changes to APIServices, Services and endpoints.
	pollInterval = time.Second
	// startTime is how long a starting server polls quickly, so that the local APIServices exist when the
	// first client lists them.
	startTime = 10 * time.Second
	// settleTime batches changes to APIServices, many of which come at once when CRDs are installed.
	settleTime = 100 * time.Millisecond
	// checkInterval is how often an available server is checked, as in Kubernetes.
	checkInterval = 30 * time.Second
)

// Run reconciles the local APIServices, and checks the aggregated servers, until ctx ends.
func (a *Aggregator) Run(ctx context.Context) error {
	var asking sync.WaitGroup
	defer asking.Wait()
	followed := map[*server]context.CancelFunc{}
	began := time.Now()
	for ctx.Err() == nil {
		view := a.config.Store.View()
		if a.leading() {
			if err := a.syncLocal(ctx, view); err != nil && ctx.Err() == nil {
				a.logger.Debug("local APIService reconciliation failed; retrying", "error", err)
			}
		}
		served := map[*server]bool{}
		for _, api := range a.APIs() {
			s := api.server
			served[s] = true
			if followed[s] == nil {
				life, end := context.WithCancel(ctx)
				followed[s] = end
				asking.Go(func() { a.follow(life, s) })
			}
		}
		for s, end := range followed {
			if !served[s] {
				end()
				delete(followed, s)
			}
		}
		if started := a.synced != (synced{}) || time.Since(began) > startTime; started && !a.wait(ctx, view) {
			continue
		}
		wait.Sleep(ctx, settleTime)
	}
	for _, end := range followed {
		end()
	}
	return nil
}

// wait returns true when an APIService has changed since the view, or false within pollInterval.
func (a *Aggregator) wait(ctx context.Context, view state.View) bool {
	ctx, cancel := context.WithTimeout(ctx, tick.Until(pollInterval))
	defer cancel()
	a.config.Store.WaitChange(ctx, resource, view.Revision())
	return ctx.Err() == nil
}

// dependencies are the inputs whose change triggers an availability check.
type dependencies struct {
	services, endpoints state.Mark
	leading             bool
}

// follow checks a server periodically, and immediately when its Service or endpoints change.
func (a *Aggregator) follow(ctx context.Context, s *server) {
	defer s.transport.CloseIdleConnections()
	backoff := wait.Backoff{Initial: pollInterval, Max: checkInterval}
	for {
		view := a.config.Store.View()
		before := a.dependenciesOf(view, s)
		v := s.checkAvailability(ctx, view)
		if ctx.Err() != nil {
			return
		}
		pause := checkInterval
		if said := a.report(ctx, s, v); said && v == passed && s.describe(ctx) {
			backoff.Reset()
		} else {
			pause = backoff.Next()
		}
		if a.pause(ctx, pause, func() bool { return before != a.dependenciesOf(a.config.Store.View(), s) }) {
			backoff.Reset()
			s.transport.CloseIdleConnections() // They may lead to a terminating pod.
		}
	}
}

func (a *Aggregator) dependenciesOf(view state.View, s *server) dependencies {
	namespace := s.spec.Service.Namespace
	return dependencies{view.Mark(services, namespace), view.Mark(endpoints, namespace), a.leading()}
}

// pause waits for d, or until ctx ends. It returns true early if changed does.
func (a *Aggregator) pause(ctx context.Context, d time.Duration, changed func() bool) bool {
	for end := time.Now().Add(d); time.Now().Before(end); {
		if !wait.Sleep(ctx, pollInterval) {
			return false
		}
		if changed() {
			return true
		}
	}
	return false
}

// report updates the APIService's Available condition, if this server is the leader and the condition
// changed. It returns false if the update must be retried.
func (a *Aggregator) report(ctx context.Context, s *server, v availability) bool {
	if !a.leading() {
		return true
	}
	e, ok := a.config.Store.View().Get(state.Key{Resource: resource, Name: s.name})
	if !ok {
		return true
	}
	var obj apiregistrationv1.APIService
	if err := obj.Unmarshal(e.Value()); err != nil {
		return true // Building the table has logged this.
	}
	now := apiregistration.AvailableOf(&obj)
	if now.Status == v.status && now.Reason == v.reason && now.Message == v.message {
		return true
	}
	apiregistration.SetAvailable(&obj, v.status, v.reason, v.message)
	obj.ResourceVersion = fmt.Sprint(e.ModRevision)
	kind, _ := a.config.Objects.Kinds().ByKind(apiregistrationv1.SchemeGroupVersion.WithKind("APIService"))
	if _, err := a.config.Objects.Update(a.asServer(ctx), objects.Target{Kind: kind, Name: s.name, Subresource: "status"}, &obj, false); err != nil {
		a.logger.Debug("APIService status update failed", "name", s.name, "error", err)
		return false
	}
	if now.Status == apiregistrationv1.ConditionTrue && v.status != now.Status && a.config.OnUnavailable != nil {
		a.config.OnUnavailable(s.name, v.reason)
	}
	a.logger.Info("APIService availability changed", "name", s.name, "available", v.status, "reason", v.reason, "message", v.message)
	return true
}
