// Package rotation rotates the cluster-wide keys: the CA, the gossip key and the ServiceAccount signing key.
// One record in the state holds the current phase. Every member applies and confirms the phase, and then the
// leader starts the next. Members are thus at most one phase apart, and adjacent phases are compatible.
package rotation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// recordTable holds the record in JSON, reportsTable a report for each member.
	recordTable  = "_rotation"
	reportsTable = "_rotationreports"
)

// Tables returns this package's tables. A restore keeps them only with the old keys.
func Tables() []string { return []string{recordTable, reportsTable} }

var recordKey = state.Key{Resource: recordTable, Name: "cluster"}

const (
	ca      = rotationv1.Key_KEY_CA
	gossip  = rotationv1.Key_KEY_GOSSIP
	signing = rotationv1.Key_KEY_SIGNING

	idle     = rotationv1.Phase_PHASE_UNSPECIFIED
	trust    = rotationv1.Phase_PHASE_TRUST
	use      = rotationv1.Phase_PHASE_USE
	renew    = rotationv1.Phase_PHASE_RENEW
	ready    = rotationv1.Phase_PHASE_READY
	switched = rotationv1.Phase_PHASE_SWITCH
	drop     = rotationv1.Phase_PHASE_DROP
)

// phases lists the phases of each key. Dropping the old gossip key needs no confirmation: only members hold
// it, and a returning member fetches the new key with its certificate.
var phases = map[rotationv1.Key][]rotationv1.Phase{
	ca:      {trust, use, renew, ready, switched, drop},
	signing: {trust, use, renew, ready, drop},
	gossip:  {trust, use, drop},
}

// names are the keys' names on the command line.
var names = map[rotationv1.Key]string{ca: "ca", gossip: "gossip-key", signing: "signing-key"}

// settleTime is the minimum duration of the ready phase. Projected volumes are refreshed once a minute, and
// Kubernetes clients reload their token once a minute.
const settleTime = 90 * time.Second

// record is the cluster's rotation state.
type record struct {
	// Step counts the phases of all rotations.
	Step uint64 `json:"step"`
	// Key is being rotated, unless Phase is idle.
	Key   rotationv1.Key   `json:"key,omitempty"`
	Phase rotationv1.Phase `json:"phase,omitempty"`
	Since time.Time        `json:"since,omitzero"`
	// UseAfter is the earliest end of the trust phase.
	UseAfter time.Time `json:"useAfter,omitzero"`
	// Finishing is set once an administrator has allowed dropping the old key.
	Finishing bool     `json:"finishing,omitempty"`
	Skipped   []string `json:"skipped,omitempty"`
	// Replaced holds when each key's last rotation ended.
	Replaced map[rotationv1.Key]time.Time `json:"replaced,omitempty"`
	// Sealed holds the secrets, encrypted with the CA's key, so that a backup of the state reveals no keys.
	Sealed []byte `json:"sealed,omitempty"`

	revision uint64 // of the entry; 0 if there is none
}

func readRecord(view state.View) (record, error) {
	entry, ok := view.Get(recordKey)
	if !ok {
		return record{}, nil
	}
	r := record{revision: entry.ModRevision}
	if err := json.Unmarshal(entry.Value(), &r); err != nil {
		return r, fmt.Errorf("read the rotation: %w", err)
	}
	return r, nil
}

// Running reports whether a rotation is in progress.
func Running(view state.View) bool {
	r, err := readRecord(view)
	return err != nil || r.Phase != idle
}

// Replaced returns when each key's last rotation ended, by the key's name on the command line.
func Replaced(view state.View) map[string]time.Time {
	r, _ := readRecord(view) // Only write stores it.
	times := map[string]time.Time{}
	for key, at := range r.Replaced {
		times[names[key]] = at
	}
	return times
}

// RenewsTokens reports whether tokens of the old signing key are being reissued. In earlier phases, a server
// that is one step behind could mistake the new key for the old one.
func RenewsTokens(view state.View) bool {
	r, err := readRecord(view)
	return err == nil && r.phaseOf(signing) >= renew
}

// phaseOf returns the phase of one key.
func (r record) phaseOf(key rotationv1.Key) rotationv1.Phase {
	if key != r.Key {
		return idle
	}
	return r.Phase
}

// notBefore returns the earliest end of the phase, or zero if it has no minimum duration.
func (r record) notBefore() time.Time {
	switch r.Phase {
	case trust:
		return r.UseAfter
	case ready:
		return r.Since.Add(settleTime)
	}
	return time.Time{}
}

// waiting reports whether the next step needs an administrator, or the end of a delay. That may take days, so members
// then poll at the idle rate.
func (r record) waiting() bool {
	return r.Phase == idle || (r.Phase == ready && !r.Finishing) || (r.Phase == trust && time.Now().Before(r.UseAfter))
}

// due reports whether the phase is complete.
func (r record) due(behind []*rotationv1.Straggler, now time.Time) bool {
	if r.waiting() || now.Before(r.notBefore()) {
		return false
	}
	return !slices.ContainsFunc(behind, func(s *rotationv1.Straggler) bool { return !s.GetSkipped() })
}

// next is the record in the following phase.
func (r record) next(now time.Time) record {
	r.Step++
	if later := phases[r.Key][slices.Index(phases[r.Key], r.Phase)+1:]; len(later) > 0 {
		r.Phase, r.Since = later[0], now
		return r
	}
	replaced := map[rotationv1.Key]time.Time{}
	maps.Copy(replaced, r.Replaced)
	replaced[r.Key] = now
	return record{Step: r.Step, Replaced: replaced, Sealed: r.Sealed, revision: r.revision}
}

var errConflict = errors.New("the rotation record was changed concurrently")

// write stores a record together with further operations, unless the record has changed since it was read.
func (s *Service) write(ctx context.Context, r record, more ...*storev1.Operation) error {
	value, err := json.Marshal(r)
	if err != nil {
		return err
	}
	put := &storev1.Operation{
		Key:    &storev1.Key{Resource: recordKey.Resource, Name: recordKey.Name},
		Action: storev1.Action_ACTION_PUT, Precondition: storev1.Precondition_PRECONDITION_ABSENT, Value: value,
	}
	if r.revision != 0 {
		put.Precondition, put.Revision = storev1.Precondition_PRECONDITION_REVISION, r.revision
	}
	result, err := s.config.Replica.Apply(ctx, &storev1.Transaction{Operations: append(more, put)})
	if err == nil && result.GetFailedOperation() >= 0 {
		return errConflict
	}
	return err
}
