package fairness

import (
	"math"
	"runtime"
	"time"

	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/fairness/seats"
)

const (
	// queueLength limits the waiting requests of a level. Each costs a goroutine and its buffered data, which
	// is tens of kilobytes.
	queueLength = 2048
	// queueTime is the longest wait: a quarter of the request timeout, as in Kubernetes.
	queueTime = 15 * time.Second

	// A list of at least longList objects by an agent has a queue that is nodeListQueues times as long, and may wait
	// nodeListWaits times as long. The agent would only repeat it, and a waiting watch costs no more than a running one.
	longList, nodeListQueues, nodeListWaits = 200, 8, 4

	// The levels share sharedParts times Limits.Seats.
	sharedParts = 2
)

// Limits of a server.
type Limits struct {
	// Seats is the number of dedicated seats each for exempt requests, the control plane and the nodes. The
	// other levels share twice as many. A get takes one seat.
	Seats int
	// Queue caps the waiting requests of a level, whatever its configuration says.
	Queue int
	// Wait is how long a request may wait.
	Wait time.Duration
}

// DefaultLimits returns a server's limits. Most requests wait for the disk and for other members, not for a
// CPU, so there are many more seats than CPUs. More concurrent requests also share more log entries.
func DefaultLimits() Limits {
	return Limits{Seats: 64 + 32*runtime.GOMAXPROCS(0), Queue: queueLength, Wait: queueTime}
}

// dedicated configures a level that neither lends nor borrows seats.
func (l Limits) dedicated(name string, more int) seats.LevelConfig {
	n := max(l.Seats, 1) + more
	return seats.LevelConfig{Name: name, Seats: n, Reserved: n, Max: n, Queue: l.Queue, FlowQueue: l.Queue}
}

func (l Limits) nodeLists() seats.LevelConfig {
	c := l.dedicated("muster-node-lists", 0)
	c.Queue *= nodeListQueues
	return c
}

// share divides the shared seats among the levels, which are sorted by name, in proportion to their shares.
// The exempt level also has dedicated seats, so that other levels cannot delay it. They may borrow the
// lendable part of its share.
func (l Limits) share(levels []*level) (limited []seats.LevelConfig, exempt seats.LevelConfig) {
	sum := 0.0
	for _, level := range levels {
		sum += float64(sharesOf(level).shares)
	}
	total := max(l.Seats, 1) * sharedParts
	for _, level := range levels {
		s := sharesOf(level)
		own := 0
		if s.shares > 0 {
			own = int(math.Ceil(float64(total) * float64(s.shares) / sum))
		}
		lent := percent(own, s.lendable)
		if level.exempt {
			exempt = l.dedicated(level.Name, own-lent)
			limited = append(limited, seats.LevelConfig{Name: level.Name, Seats: lent})
			continue
		}
		t := seats.LevelConfig{Name: level.Name, Seats: own, Reserved: own - lent, Max: own + total}
		if s.borrowing != nil {
			t.Max = own + percent(own, *s.borrowing)
		}
		if q := level.Spec.Limited.LimitResponse.Queuing; q != nil {
			// Each flow has its own queue here, as long as all queues of its shuffle-sharding hand together.
			t.Queue = int(min(int64(q.Queues)*int64(q.QueueLengthLimit), int64(l.Queue)))
			t.FlowQueue = int(min(int64(q.HandSize)*int64(q.QueueLengthLimit), int64(t.Queue)))
		}
		limited = append(limited, t)
	}
	return limited, exempt
}

func percent(of int, p int32) int { return int(math.Round(float64(of) * float64(p) / 100)) }

// shares holds the seat settings of a limited or exempt level.
type shares struct {
	shares, lendable int32
	borrowing        *int32
}

func sharesOf(l *level) shares {
	value := func(p *int32) int32 {
		return ptr.Deref(p, 0)
	}
	if limited := l.Spec.Limited; limited != nil {
		return shares{value(limited.NominalConcurrencyShares), value(limited.LendablePercent), limited.BorrowingLimitPercent}
	}
	if e := l.Spec.Exempt; e != nil {
		return shares{value(e.NominalConcurrencyShares), value(e.LendablePercent), nil}
	}
	return shares{}
}
