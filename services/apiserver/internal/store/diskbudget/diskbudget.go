// Package diskbudget decides which transactions a leader accepts while the disks of the Raft log are full. A user must
// still be able to stop or delete whatever fills the disk, and the controllers and agents must be able to carry that out.
package diskbudget

import (
	"errors"
	"time"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// slightGrowth is what an update may always add, such as a deletion timestamp, a condition and their managed fields.
	slightGrowth = 4 << 10
	// smallGrowth is what a transaction may add while its allowance lasts.
	smallGrowth = 32 << 10

	// The allowances for the state's growth during one shortage. Users have the larger one, so that controllers cannot use it up.
	routineAllowance = 2 << 20
	userAllowance    = 4 << 20
	// expiringAllowance is for the entries that expire, such as events. It is renewed every expiringPeriod.
	expiringAllowance = 1 << 20
	expiringPeriod    = time.Hour

	// LastPart is the part of the log's reserve, in bytes, that routine writes leave to deletions and to users.
	LastPart = 8 << 20
	// followUp is how long after a user's write the controllers and agents may use the last part too.
	followUp = 10 * time.Minute
)

// The reasons for a rejection. Each continues a sentence that names the full disks.
var (
	ErrGrows    = errors.New("so the cluster accepts only deletions and small changes")
	ErrLastPart = errors.New("and the rest of the log's reserve is kept for deletions and for users' changes")
)

// Budget is what has been accepted during one shortage. The zero value begins a shortage.
type Budget struct {
	grown         int // net growth of the entries that do not expire
	expiring      int // growth of the other entries since expiringSince
	expiringSince time.Time
	lastUserWrite time.Time
}

// Admit returns the budget after the transactions, or the reason to reject all of them. reserve is how many bytes
// the log can still store.
func (b Budget) Admit(view state.View, transactions []*storev1.Transaction, reserve int64, now time.Time) (Budget, error) {
	if now.Sub(b.expiringSince) >= expiringPeriod {
		b.expiring = 0
		b.expiringSince = now
	}
	for _, tx := range transactions {
		e := effectOf(view, tx)
		if reserve < LastPart && b.isRoutine(e, now) {
			return Budget{}, ErrLastPart
		}
		if !b.allows(e) {
			return Budget{}, ErrGrows
		}
		b.charge(e, now)
	}
	return b, nil
}

// isRoutine reports whether a transaction is neither a deletion, nor a user's write or its possible consequence.
func (b *Budget) isRoutine(e effect, now time.Time) bool {
	return e.puts && !e.byUser && now.Sub(b.lastUserWrite) >= followUp
}

func (b *Budget) allows(e effect) bool {
	isSlight := e.growth <= slightGrowth && (e.deletes || !e.creates)
	switch {
	case e.growth <= 0, isSlight:
		return true
	case e.growth > smallGrowth:
		return false
	case e.deletes:
		return true // A deletion may leave a record.
	case e.byUser:
		return b.grown+e.growth <= userAllowance
	case e.permanent:
		return b.grown+e.growth <= routineAllowance
	}
	return b.expiring+e.growth <= expiringAllowance
}

func (b *Budget) charge(e effect, now time.Time) {
	if e.byUser {
		b.lastUserWrite = now
	}
	if e.permanent || e.byUser {
		b.grown = max(0, b.grown+e.growth)
	} else {
		b.expiring = max(0, b.expiring+e.growth)
	}
}
