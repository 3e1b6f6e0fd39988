package alerts

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/rules"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// passInterval is the time between two searches for problems.
const passInterval = rules.MinInterval

// Run tracks incidents and sends alerts until ctx ends. Failures are logged, because alerts must not stop the server.
func (s *Service) Run(ctx context.Context) error {
	newEngine(s).run(ctx)
	return nil
}

// engine is the state of Run.
type engine struct {
	*Service
	cache      ledgerCache
	dispatcher *dispatcher
	// unsaved is set while the ledger cannot be stored.
	unsaved bool
	// hadQuorum is set if the last pass reached a quorum, so that some leader was searching for problems.
	hadQuorum bool

	// search and evaluator are nil unless this server leads.
	search    Search
	evaluator *evaluator

	// outage has this server's own alert about the quorum, which is never stored.
	outage           ledger
	outageDispatcher *dispatcher
}

func newEngine(s *Service) *engine {
	return &engine{
		Service:          s,
		dispatcher:       newDispatcher(s),
		outage:           ledger{alerts: alert.Set{}, receivers: map[string]health{}},
		outageDispatcher: newDispatcher(s),
	}
}

// run returns when ctx has ended, and all deliveries have ended.
func (e *engine) run(ctx context.Context) {
	for e.pass(ctx) && e.awaitPass(ctx) {
	}
	e.outageDispatcher.drain(e.outage)
	e.dispatcher.drain(e.cache.ledger)
	e.saveDeliveries(ctx)
	e.resign()
}

// awaitPass records the deliveries that finish before the next pass. It returns false if ctx ends first.
func (e *engine) awaitPass(ctx context.Context) bool {
	next := time.NewTimer(tick.Until(passInterval))
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-next.C:
			return true
		case done := <-e.outageDispatcher.finished:
			e.outageDispatcher.record(e.outage, done)
		case done := <-e.dispatcher.finished:
			e.dispatcher.record(e.cache.ledger, done)
			e.dispatcher.collect(e.cache.ledger)
			e.saveDeliveries(ctx)
		}
	}
}

// saveDeliveries stores and publishes the ledger, if this server led in the last pass.
func (e *engine) saveDeliveries(ctx context.Context) {
	if e.search == nil {
		return
	}
	current := e.save(ctx, e.config.Replica.Store().View())
	if current {
		e.publish()
	}
}

func (e *engine) publish() {
	published := e.cache.clone()
	e.leading.Store(&published)
}

// pass does all that is due. It returns false if ctx has ended.
func (e *engine) pass(ctx context.Context) bool {
	now := time.Now().UTC()
	if local := e.config.Replica.Store().View(); !e.config.Replica.IsLeader() && !hasReceiver(local) {
		e.resign() // A follower reads the state only to report a lost quorum.
		e.hadQuorum = false
		return ctx.Err() == nil
	}
	view, quorum := e.read(ctx)
	if ctx.Err() != nil {
		return false
	}
	in := passInput{Message: e.message(now), receivers: receiversIn(view), silences: silencesIn(view, now)}
	e.reportQuorum(ctx, in, quorum)
	if quorum && e.config.Replica.IsLeader() {
		e.lead(ctx, view, in)
	} else {
		e.resign()
	}
	e.hadQuorum = quorum
	return true
}

func (e *engine) lead(ctx context.Context, view state.View, in passInput) {
	e.cache.refresh(view)
	if e.search == nil {
		e.search = e.config.NewSearch()
		e.evaluator = newEvaluator(ctx, e.config.Query, in.Now)
	}
	if !e.hadQuorum {
		e.cache.alerts.RestartPending(alert.Problems, in.Now)
	}
	observeProblems(e.cache.alerts, e.search.Find(ctx), in)
	var files []ruleFile
	if len(in.receivers) > 0 {
		files = e.allRules()
	}
	e.evaluator.update(ctx, e.cache.ledger, files, in.Now)
	e.dispatcher.collect(e.cache.ledger)
	deliveries := e.dispatcher.plan(e.cache.ledger, in)
	if !e.save(ctx, view) || !e.config.Replica.IsLeader() {
		return
	}
	e.dispatcher.start(ctx, deliveries)
	e.publish()
}

// save updates the history, and stores the ledger. It returns false if another leader has taken over. After any other
// failure, such as a full disk, the ledger is kept in memory and sending continues.
func (e *engine) save(ctx context.Context, view state.View) bool {
	e.cache.recordHistory(view, time.Now().UTC())
	// A server that stops must still record what it has sent.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), e.config.Objects.ReadTimeout(raftTimeout))
	defer cancel()
	err := e.cache.save(ctx, e.config.Replica)
	if errors.Is(err, errSuperseded) {
		return false
	}
	if err != nil && !e.unsaved {
		e.config.Logger.Warn("storing the state of alerts failed; sending continues, and a new leader may repeat messages",
			"server", e.config.Name, "error", err)
	}
	e.unsaved = err != nil
	return true
}

// resign releases what only a leader needs. It keeps the ledger, which may be ahead of the state.
func (e *engine) resign() {
	e.leading.Store(nil)
	if e.search != nil {
		e.search.Close()
		e.evaluator.stop()
		e.search = nil
		e.evaluator = nil
	}
}

// reportQuorum sends QuorumLost after a minute without a quorum, and its resolution. No leader could do that.
func (e *engine) reportQuorum(ctx context.Context, in passInput, quorum bool) {
	result := alert.Result{Source: "quorum", At: in.Now, For: time.Minute - alert.BatchWait, Room: 1}
	if !quorum {
		result.Found = []alert.Finding{quorumLost(e.config.Name)}
	}
	e.outage.alerts.Observe(result)
	in.noHeartbeat = true
	e.outageDispatcher.start(ctx, e.outageDispatcher.plan(e.outage, in))
}

func quorumLost(server string) alert.Finding {
	const name = "QuorumLost"
	return alert.Finding{ID: alert.ID(name, server),
		Name: name, Severity: alert.Critical, Labels: map[string]string{"alertname": name, "severity": alert.Critical, "server": server},
		Title: fmt.Sprintf("Server %s cannot reach a quorum", server),
		Cause: "Either most servers are down, or this server is cut off from them. " +
			"Without a quorum, reads and writes fail and no other alerts are sent. Pods keep running.",
		Next:    "Start the servers, or repair their network. Only if they are gone permanently, use `muster server recover`.",
		Command: "muster member list", Path: "/cluster"}
}
