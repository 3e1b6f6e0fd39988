// Package objectstest runs the objects service in memory, for tests of what is
// built on it.
package objectstest

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/catalog"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Replica is an in-memory cluster with one member: the real state machine, without Raft.
type Replica struct {
	store *state.Store

	mu    sync.Mutex
	index uint64
	// BeforeApply is called once, if set, before the next transaction of any writer is applied.
	BeforeApply func()
	// BeforeRead is called, if set, before each linearizable read. Its writes simulate changes that this
	// member had not yet received.
	BeforeRead func()
	// Leaderless makes reads block until their context ends.
	Leaderless bool
}

// NewReplica returns an empty Replica at the highest feature level, like a new cluster.
func NewReplica() *Replica { return newReplicaAt(level.Max) }

// NewReplicaAtFloor returns an empty Replica at level.Floor, like a cluster whose upgrade is not confirmed yet.
func NewReplicaAtFloor() *Replica { return newReplicaAt(level.Floor) }

func newReplicaAt(at uint32) *Replica {
	r := &Replica{store: state.New()}
	if err := r.Raise(at); err != nil {
		panic(err) // The state supports this level.
	}
	return r
}

// Forget makes the replica keep very little history. Call it before storing anything.
func (r *Replica) Forget() {
	level := r.store.View().Level()
	r.store = state.NewWithLimits(state.Limits{Events: 4, Bytes: 1 << 20})
	if err := r.Raise(level); err != nil {
		panic(err) // The state had that level before.
	}
}

// Apply applies a transaction immediately.
func (r *Replica) Apply(_ context.Context, tx *storev1.Transaction) (*storev1.Result, error) {
	if err := state.Check(tx); err != nil {
		return nil, err
	}
	if size := tx.SizeVT(); size > replica.TransactionMax {
		return nil, fmt.Errorf("%w: %d bytes", replica.ErrInvalid, size)
	}
	if f := r.BeforeApply; f != nil {
		r.BeforeApply = nil // The hook's own writes must not trigger it.
		f()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.index++
	return r.store.Apply(r.index, &storev1.Command{Transactions: []*storev1.Transaction{tx}})[0], nil
}

// Raise raises the feature level.
func (r *Replica) Raise(level uint32) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.index++
	return r.store.Raise(r.index, &storev1.Raise{Level: level})
}

// ApplyAll applies transactions, one after the other.
func (r *Replica) ApplyAll(ctx context.Context, txs []*storev1.Transaction) []replica.Outcome {
	outcomes := make([]replica.Outcome, len(txs))
	for i, tx := range txs {
		outcomes[i].Result, outcomes[i].Err = r.Apply(ctx, tx)
	}
	return outcomes
}

// ReadNow returns the latest state, unless Leaderless or BeforeRead is set.
func (r *Replica) ReadNow() (state.View, bool) {
	return r.store.View(), !r.Leaderless && r.BeforeRead == nil
}

// Read returns the latest state.
func (r *Replica) Read(ctx context.Context) (state.View, error) {
	if r.Leaderless {
		<-ctx.Done()
		return state.View{}, fmt.Errorf("read: %w: %w", replica.ErrNoLeader, context.Cause(ctx))
	}
	if f := r.BeforeRead; f != nil {
		r.BeforeRead = nil // The hook's own reads must not trigger it.
		f()
	}
	return r.store.View(), nil
}

// Store returns the state.
func (r *Replica) Store() *state.Store { return r.store }

// New returns a service over an empty cluster with the namespace "default".
func New(t testing.TB) (*objects.Service, *Replica) {
	t.Helper()
	return NewOver(t, NewReplica())
}

// NewOver is New over a replica.
func NewOver(t testing.TB, r *Replica) (*objects.Service, *Replica) {
	t.Helper()
	return NewWith(t, r)
}

// NewWith is NewOver with admission hooks.
func NewWith(t testing.TB, r *Replica, hooks ...admission.Hook) (*objects.Service, *Replica) {
	t.Helper()
	return NewConverted(t, r, nil, hooks...)
}

// NewConverted is NewWith with a converter that stands in for conversion webhooks.
func NewConverted(t testing.TB, r *Replica, converter customresource.Converter, hooks ...admission.Hook) (*objects.Service, *Replica) {
	t.Helper()
	s, err := objects.New(objects.Config{
		Kinds: catalog.New(registry.Options{}), Define: customresource.Decoder(converter), Replica: r, Admission: admission.Options{Hooks: hooks},
	})
	if err != nil {
		t.Fatal(err)
	}
	k, _ := s.Kinds().ByKind(schema.GroupVersionKind{Version: "v1", Kind: "Namespace"})
	ns := k.New()
	ns.SetName("default")
	if _, err := s.Create(As(pki.AdminIdentity()), objects.Target{Kind: k}, ns, false); err != nil {
		t.Fatal(err)
	}
	return s, r
}

// As returns a context whose caller is the identity.
func As(id pki.Identity) context.Context {
	return access.WithUser(context.Background(), access.User{Name: id.User, Groups: id.Groups})
}
