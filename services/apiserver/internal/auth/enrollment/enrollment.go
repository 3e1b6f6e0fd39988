// Package enrollment binds the name of a node or server to the machine that joined under it.
//
// Each machine that joins gets a generation, which is in its certificate and survives renewals.
// The state records the lowest generation that is still valid for a name. A successor or a
// revocation raises that generation, which invalidates every earlier certificate. Because later
// generations are accepted, a server that lags or was restored from a backup locks out no successor.
package enrollment

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The tables map a name to a Record in JSON.
const (
	NodesTable   = "_nodeenrollments"
	ServersTable = "_serverenrollments"
)

// ErrConflict means that a record changed after it was read.
var ErrConflict = errors.New("another request changed the enrollment: try again")

// Replica is the replicated state. Apply blocks until the cluster responds or ctx ends.
type Replica interface {
	Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error)
	Store() *state.Store
}

// Record is what the state holds about a name. A name without a record has the zero values.
type Record struct {
	// Generation is the lowest one that is accepted.
	Generation uint64 `json:"generation,omitempty"`
	// Keys are the pins of a node's keys: the last one that it requested a certificate for, and the
	// one before, which it still has if the response was lost.
	Keys []string `json:"keys,omitempty"`
	// Revoked means that no machine has joined under the name since its revocation.
	Revoked bool `json:"revoked,omitempty"`

	// Revision is that of the record's last change.
	Revision uint64 `json:"-"`

	key     state.Key
	expires int64
}

// Get returns the record of a name in NodesTable or ServersTable.
func Get(view state.View, table, name string) (Record, error) {
	r := Record{key: state.Key{Resource: table, Name: name}}
	entry, ok := view.Get(r.key)
	if !ok {
		return r, nil
	}
	r.Revision, r.expires = entry.ModRevision, entry.Expires
	if err := json.Unmarshal(entry.Value(), &r); err != nil {
		return r, fmt.Errorf("read enrollment of %s: %w", name, err)
	}
	return r, nil
}

// Supersede invalidates all certificates that the name has. Generations are times, so that they
// also exceed those of records that a restore has lost.
func (r *Record) Supersede() {
	r.Generation, r.Keys, r.Revoked = max(r.Generation+1, uint64(max(time.Now().UnixNano(), 0))), nil, false
}

// Save stores the record, unless the record has changed.
func (r Record) Save(ctx context.Context, replica Replica) error {
	r.expires = 0
	if r.Revoked {
		r.expires = certificatesExpiredBy()
	}
	return apply(ctx, replica, r.put())
}

// Raise returns the operation that repeats a revocation or a succession which the state lacks, as after a restore.
func (r Record) Raise(generation uint64, revoked bool) *storev1.Operation {
	raised := Record{Generation: generation, Revoked: revoked, Revision: r.Revision, key: r.key}
	if revoked {
		raised.expires = certificatesExpiredBy()
	}
	return raised.put()
}

// certificatesExpiredBy returns the Unix time by which all current certificates will have expired.
func certificatesExpiredBy() int64 { return time.Now().Add(pki.CertificateLife + 24*time.Hour).Unix() }

func (r Record) put() *storev1.Operation {
	value, err := json.Marshal(r)
	if err != nil {
		panic("enrollment: a record cannot be encoded: " + err.Error())
	}
	put := &storev1.Operation{
		Key: &storev1.Key{Resource: r.key.Resource, Name: r.key.Name}, Action: storev1.Action_ACTION_PUT, Value: value, ExpiresUnix: r.expires,
		Precondition: storev1.Precondition_PRECONDITION_REVISION, Revision: r.Revision,
	}
	if r.Revision == 0 {
		put.Precondition = storev1.Precondition_PRECONDITION_ABSENT
	}
	return put
}

func apply(ctx context.Context, replica Replica, operations ...*storev1.Operation) error {
	if len(operations) == 0 {
		return nil
	}
	result, err := replica.Apply(ctx, &storev1.Transaction{Operations: operations})
	if err == nil && result.GetFailedOperation() >= 0 {
		return ErrConflict
	}
	return err
}

// NodeExists reports whether there is a Node of the name.
func NodeExists(view state.View, name string) bool {
	_, ok := view.Get(state.Key{Resource: "nodes", Name: name})
	return ok
}

// Registered reports whether a machine has a Node under the record's name. A Node that was created after a revocation
// belongs to no machine.
func (r Record) Registered(view state.View) bool {
	node, ok := view.Get(state.Key{Resource: "nodes", Name: r.key.Name})
	return ok && (!r.Revoked || node.CreateRevision < r.Revision)
}

// Check returns join.ErrRevoked for a node's certificate that was revoked or superseded.
func Check(view state.View, certificate *x509.Certificate) error {
	id := pki.IdentityOf(certificate)
	if id.NodeName() == "" {
		return nil
	}
	r, err := Get(view, NodesTable, id.NodeName())
	if err == nil && id.Generation < r.Generation {
		return join.ErrRevoked
	}
	return err
}
