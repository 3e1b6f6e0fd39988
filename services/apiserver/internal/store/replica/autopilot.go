package replica

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/internal/process/wait"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

const (
	// maxLag is how many entries a member may lack and still count as caught up. It exceeds what is in flight
	// under load.
	maxLag = 64
	// stableFor is how long a new member must have kept up before it votes.
	stableFor = 100 * time.Millisecond
	// probeInterval is how often a member that awaits promotion is probed. idleProbeInterval applies to
	// members that do not respond or never vote.
	probeInterval     = 20 * time.Millisecond
	idleProbeInterval = time.Second
)

// autopilot runs on the leader. It promotes new members that have caught up, as voterPolicy allows, and keeps
// the leader's own address current in the configuration.
type autopilot struct {
	replica *Replica
	wake    chan struct{}
	// catchingUp holds the future voters that are keeping up.
	catchingUp map[string]catchUp
}

// catchUp is a new member's progress towards promotion. The member must keep up for stableFor, and have
// everything that was committed when that period began. A lag limit alone would promote an empty member while
// the log is short.
type catchUp struct {
	since time.Time
	index uint64
}

func newAutopilot(r *Replica) *autopilot {
	return &autopilot{replica: r, wake: make(chan struct{}, 1), catchingUp: map[string]catchUp{}}
}

// trigger starts a reconciliation now.
func (c *autopilot) trigger() { wait.Notify(c.wake) }

func (c *autopilot) run(ctx context.Context) error {
	for {
		changed := c.replica.leaders.change()
		var again <-chan time.Time
		if wait := c.reconcile(ctx); wait > 0 {
			again = time.After(wait)
		}
		select {
		case <-c.wake:
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return nil
		}
	}
}

// reconcile checks the members once and returns the delay until the next check; 0 means on the next change.
func (c *autopilot) reconcile(ctx context.Context) time.Duration {
	r := c.replica
	if !r.leaders.ready() {
		clear(c.catchingUp)
		r.voterPolicy.clear()
		return 0
	}
	r.correctAddress()
	candidates := r.nonvoters()
	if len(candidates) == 0 {
		clear(c.catchingUp)
		r.voterPolicy.clear()
		return 0
	}
	found := r.fetchStatuses(ctx, candidates)
	caughtUp, again := c.evaluate(time.Now(), r.status(nil), found)
	promote, waiting := r.voterPolicy.choose(len(r.voters()), caughtUp)
	for _, id := range waiting {
		r.config.Logger.Info("member caught up; it stays a non-voter until a third member joins, because two voters tolerate no failure", "waiting", id)
		r.membersChanged.Notify()
	}
	for _, id := range promote {
		if err := r.promote(id); err != nil {
			r.config.Logger.Warn("member promotion failed", "promoted", id, "error", err)
			return idleProbeInterval
		}
		delete(c.catchingUp, id)
		r.config.Logger.Info("member caught up and was promoted to voter", "promoted", id)
	}
	return again
}

// evaluate returns the non-voters that have caught up, and when to probe again. A nil status means no
// response.
func (c *autopilot) evaluate(now time.Time, leader *clusterv1.StatusResponse, found map[string]*clusterv1.StatusResponse) (caughtUp []string, again time.Duration) {
	again = idleProbeInterval
	for id, status := range found {
		if status == nil || status.GetNonVoter() || status.GetTerm() != leader.GetTerm() || status.GetLastIndex()+maxLag < leader.GetLastIndex() {
			delete(c.catchingUp, id)
			if status != nil && !status.GetNonVoter() {
				again = probeInterval
			}
			continue
		}
		t, ok := c.catchingUp[id]
		if !ok {
			t = catchUp{since: now, index: leader.GetCommitIndex()}
			c.catchingUp[id] = t
		}
		if now.Sub(t.since) < stableFor || status.GetCommitIndex() < t.index {
			again = probeInterval
			continue
		}
		caughtUp = append(caughtUp, id)
	}
	return caughtUp, again
}

// promote makes a member a voter, unless it has been removed.
func (r *Replica) promote(id string) error {
	r.configLock.Lock()
	defer r.configLock.Unlock()
	m, ok := r.member(id)
	if !ok || m.Voter {
		return nil
	}
	failpoint.Hit("replica/members/promote")
	err := r.waitConfigChange(r.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(m.Address), 0, enqueueTimeout))
	failpoint.Hit("replica/members/promoted")
	return err
}

// correctAddress updates the configuration if the leader was restarted with a new address. No other member
// would report that.
func (r *Replica) correctAddress() {
	r.configLock.Lock()
	defer r.configLock.Unlock()
	m, ok := r.member(r.config.ID)
	if !ok || m.Address == r.config.Advertise {
		return
	}
	if err := r.waitConfigChange(r.raft.AddVoter(raft.ServerID(m.ID), raft.ServerAddress(r.config.Advertise), 0, enqueueTimeout)); err != nil {
		r.config.Logger.Warn("updating the leader's Raft address failed", "from", m.Address, "to", r.config.Advertise, "error", err)
	}
}

// waitPromoted waits until a member is a voter, or has caught up and is waiting for a third member.
func (r *Replica) waitPromoted(ctx context.Context, id string) error {
	for {
		changed := r.membersChanged.Changed()
		m, ok := r.member(id)
		switch {
		case ok && m.Voter:
			return r.waitConfigCommitted()
		case slices.Contains(r.voterPolicy.waiting(), id):
			return nil
		case !ok, !r.IsLeader():
			return errNotLeader // the caller retries at the new leader
		}
		if !wait.For(ctx, changed, idleProbeInterval) { // configurations from a snapshot send no signal
			return context.Cause(ctx)
		}
	}
}

// waitConfigCommitted waits until this leader's configuration changes are committed. A change takes effect
// before that, and could be lost with the leader.
func (r *Replica) waitConfigCommitted() error {
	r.configLock.Lock()
	defer r.configLock.Unlock()
	if !r.leaders.ready() {
		return errNotLeader
	}
	return nil
}
