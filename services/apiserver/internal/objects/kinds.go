package objects

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/fieldmanager"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// definitions is the resource of CRDs.
var definitions = schema.GroupResource{Group: "apiextensions.k8s.io", Resource: "customresourcedefinitions"}

// kinds holds the served kinds: the built-in kinds and those of the stored CRDs. The set depends on the
// revision of the state.
type kinds struct {
	builtIn *registry.Table
	// define compiles a stored CRD. It is nil if CRDs are not served.
	define func(definition []byte) ([]*registry.Kind, error)
	// fields keeps the kinds that were written, with their parsed schemas, until they are dropped.
	fields *fieldmanager.Tracker
	log    *slog.Logger

	latest   atomic.Pointer[served]
	mu       sync.Mutex
	compiled map[string]compiled // by CRD name
}

// served is the kind table of all revisions that have the same CRDs.
type served struct {
	mark  state.Mark
	table *registry.Table
}

type compiled struct {
	revision uint64
	of       crdIdentity
	kinds    []*registry.Kind
}

// crdIdentity is what a CRD's kinds depend on. Its status and labels may change without affecting them.
type crdIdentity struct {
	uid        types.UID
	generation int64
	deleted    bool
}

func newKinds(cfg Config) *kinds {
	k := &kinds{builtIn: cfg.Kinds, define: cfg.Define, fields: cfg.Fields, log: cfg.Logger, compiled: map[string]compiled{}}
	k.latest.Store(&served{table: cfg.Kinds})
	return k
}

// at returns the kinds of a view.
func (k *kinds) at(view state.View) *registry.Table {
	if k.define == nil {
		return k.builtIn
	}
	mark := view.Mark(definitions.String(), "")
	if s := k.latest.Load(); s.mark == mark {
		return s.table
	}
	return k.compile(view, mark)
}

// ended returns the identity after the CRD is marked for deletion.
func (e crdIdentity) ended() crdIdentity { return crdIdentity{e.uid, e.generation + 1, true} }

// compile rebuilds the table if a CRD changed. Unchanged CRDs keep their kinds.
func (k *kinds) compile(view state.View, mark state.Mark) *registry.Table {
	k.mu.Lock()
	defer k.mu.Unlock()
	if s := k.latest.Load(); s.mark == mark {
		return s.table
	}
	all, now, changed := k.builtIn.Kinds(), map[string]compiled{}, false
	for e := range view.List(definitions.String(), "") {
		m := k.compiled[e.Key.Name]
		if m.revision != e.ModRevision {
			next := k.make(e, m)
			changed = changed || next.of != m.of
			m = next
		}
		now[e.Key.Name] = m
		all = append(all, m.kinds...)
	}
	table := k.latest.Load().table
	if changed || len(now) != len(k.compiled) {
		table = registry.NewTable(all)
	}
	for name, before := range k.compiled {
		if now[name].of != before.of {
			k.fields.Drop(before.kinds)
		}
	}
	k.compiled = now
	k.latest.Store(&served{mark, table})
	return table
}

// make compiles a CRD, or reuses the kinds in before if it has not changed.
func (k *kinds) make(e *state.Entry, before compiled) compiled {
	value := e.Value()
	meta, err := decodeMeta(value)
	if err != nil {
		meta = &metav1.ObjectMeta{}
	}
	next := compiled{e.ModRevision, crdIdentity{meta.UID, meta.Generation, meta.DeletionTimestamp != nil}, before.kinds}
	if next.of == before.of {
		return next
	}
	if next.kinds, err = k.define(value); err != nil && k.log != nil {
		k.log.Error("CRD cannot be compiled; its resources are not served", "definition", e.Key.Name, "error", err)
	}
	since := e.ModRevision
	if next.of == before.of.ended() && len(before.kinds) > 0 {
		since = before.kinds[0].Since // The schema is the same.
	}
	for _, kind := range next.kinds {
		kind.Since = since
		if kind.Stored != nil {
			kind.Stored.Kind.Since = since
		}
		for _, version := range kind.Versions {
			version.Since = since
		}
	}
	return next
}

// catchUpTimeout bounds the wait for new CRDs on a member that has no leader.
const catchUpTimeout = time.Second

// ReadTimeout extends the timeout of a linearizable read if the links between the members are slow.
func (s *Service) ReadTimeout(lan time.Duration) time.Duration {
	if r, ok := s.replica.(interface {
		ReadTimeout(time.Duration) time.Duration
	}); ok {
		return r.ReadTimeout(lan)
	}
	return lan
}

// CatchUp makes this member see the CRDs that were just created through other members.
func (s *Service) CatchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.ReadTimeout(catchUpTimeout))
	defer cancel()
	_, _ = s.replica.Read(ctx) // Without a leader, use the known kinds.
}

// requireDefinition rejects an object whose CRD is missing or terminating, and makes the CRD a precondition
// of the transaction.
func (p *plan) requireDefinition(t Target) error {
	if t.Kind.DefinedBy == "" {
		return nil
	}
	e, ok := p.Get(state.Key{Resource: definitions.String(), Name: t.Kind.DefinedBy})
	if !ok {
		return apierrors.NewNotFound(definitions, t.Kind.DefinedBy)
	}
	meta, err := decodeMeta(e.Value())
	if err != nil {
		return fmt.Errorf("decode CRD %q: %w", t.Kind.DefinedBy, err)
	}
	if meta.DeletionTimestamp != nil {
		return &apierrors.StatusError{ErrStatus: metav1.Status{
			Status: metav1.StatusFailure, Code: 405, Reason: metav1.StatusReasonMethodNotAllowed,
			Message: "create not allowed while custom resource definition is terminating",
		}}
	}
	p.Check(e)
	return p.requireCurrent(t)
}

// requireCurrent rejects a change that was decoded with an outdated schema. The client is asked to retry, so
// that its request is decoded again.
func (p *plan) requireCurrent(t Target) error {
	if outdated(t.Kind, p.kinds) {
		return apierrors.NewServerTimeout(t.Kind.GroupResource(), "write", 1)
	}
	return nil
}

// outdated reports whether the kind's CRD has changed.
func outdated(k *registry.Kind, served *registry.Table) bool {
	if k.DefinedBy == "" {
		return false
	}
	now, ok := served.ByStoreResource(k.StoreResource())
	return ok && now.Since != k.Since
}
