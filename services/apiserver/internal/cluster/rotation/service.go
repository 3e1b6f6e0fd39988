package rotation

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/security/pki"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// interval is the polling interval during a rotation, and idleInterval while it is idle or waiting.
	interval     = 500 * time.Millisecond
	idleInterval = 5 * time.Second
	// reconcileTimeout limits one reconciliation.
	reconcileTimeout = 10 * time.Second
)

// Replica is the replicated store. It is safe for concurrent use. Methods with a context block until the
// cluster responds or the context ends.
type Replica interface {
	Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error)
	Read(ctx context.Context) (state.View, error)
	Store() *state.Store
	IsLeader() bool
}

// Config is what New needs.
type Config struct {
	// Name of this server.
	Name    string
	Replica Replica
	// Servers returns the names of the Raft members. It does not block.
	Servers func() []string
	// Held returns all keys that this server currently uses. It does not block.
	Held func() Keys
	// Hold persists and installs the keys. It is never called concurrently, and must be idempotent.
	Hold func(Keys) error
	// StaleSecrets returns the Secrets whose token was not signed by the current key.
	StaleSecrets func(state.View) []string
	// Upgrading returns why an upgrade is unfinished, or "".
	Upgrading func(state.View) string
	Logger    *slog.Logger
}

// Service implements RotationService, and applies rotations on this server.
type Service struct {
	rotationv1.UnimplementedRotationServiceServer

	config Config
	logger *slog.Logger
	own    report // used only by Run
}

// New returns a Service. Run must follow.
func New(config Config) *Service {
	return &Service{config: config, logger: config.Logger.With("component", "rotation", "server", config.Name)}
}

func (s *Service) authority() *pki.CA { return s.config.Held().Authority }

// Run applies each phase and, on the leader, starts the next one, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	store := s.config.Replica.Store()
	for ctx.Err() == nil {
		view, wait := store.View(), idleInterval
		err := s.reconcile(ctx)
		if err != nil && ctx.Err() == nil && !errors.Is(err, errConflict) {
			s.logger.Debug("key rotation sync failed", "error", err)
		}
		if r, unread := readRecord(store.View()); err != nil || unread != nil || !r.waiting() {
			wait = interval
		}
		pause, cancel := context.WithTimeout(ctx, tick.Until(wait))
		store.WaitChange(pause, recordTable, view.Revision())
		cancel()
	}
	return nil
}

// read returns the record with a linearizable read. The local state replays long-finished phases after a
// restart.
func (s *Service) read(ctx context.Context) (state.View, record, error) {
	view, err := s.config.Replica.Read(ctx)
	if err != nil {
		return view, record{}, err
	}
	r, err := readRecord(view)
	return view, r, err
}

func (s *Service) reconcile(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reconcileTimeout)
	defer cancel()
	view, r, err := s.read(ctx)
	if err != nil {
		return err
	}
	s.follow(r)
	if err := s.saveReport(ctx, view, server+"/"+s.config.Name, s.own); err != nil {
		return err
	}
	// Published objects are checked against this server's keys, so these must be current.
	if r.waiting() || s.own.Step != r.Step || !s.config.Replica.IsLeader() {
		return nil
	}
	return s.advance(ctx, view, r)
}

// keys returns the keys of a record.
func (s *Service) keys(r record) (Keys, error) {
	opened, err := r.open(s.authority())
	if err != nil {
		return Keys{}, err
	}
	return opened.keys(r)
}

// follow installs the record's keys on this server.
func (s *Service) follow(r record) {
	keys, err := s.keys(r)
	if err == nil {
		err = s.config.Hold(keys)
	}
	if err == nil {
		s.own = report{Step: r.Step}
		return
	}
	if s.own.Problem != err.Error() {
		s.logger.Warn("installing the cluster's keys failed", "key", names[r.Key], "phase", r.Phase, "error", err)
	}
	s.own.Problem = err.Error()
}

// behind returns the members and objects that have not reached the record's phase.
func (s *Service) behind(view state.View, r record, members []string) []*rotationv1.Straggler {
	behind := stragglers(view, r, members)
	switch {
	case r.Phase == renew && r.Key == ca:
		behind = append(behind, unpublished(view, s.authority().CertificatePEM())...)
	case r.Phase == renew && r.Key == signing:
		if stale := s.config.StaleSecrets(view); len(stale) > 0 {
			behind = append(behind, &rotationv1.Straggler{Name: tokenSecrets, Problem: "the token in " + stale[0] + " is still signed by the old key"})
		}
	}
	for _, one := range behind {
		one.Skipped = slices.Contains(r.Skipped, one.GetName())
	}
	return behind
}

// advance begins the next phase if this one is over.
func (s *Service) advance(ctx context.Context, view state.View, r record) error {
	all, now := members(view, s.config.Servers()), time.Now().UTC()
	if r.Phase == ready && r.Since.After(now.Add(settleTime)) { // A wrong clock began the phase, which would not end.
		r.Since = now
		return s.write(ctx, r)
	}
	behind := s.behind(view, r, all)
	if !r.due(behind, now) {
		return nil
	}
	next := r.next(now)
	var removals []*storev1.Operation
	switch next.Phase {
	case drop:
		if err := next.dropOldKey(s.authority()); err != nil {
			return err
		}
	case idle:
		removals = staleReports(view, all, behind)
	}
	if err := s.write(ctx, next, removals...); err != nil {
		return err
	}
	s.logger.Info("key rotation phase completed", "key", names[r.Key], "phase", r.Phase)
	return nil
}
