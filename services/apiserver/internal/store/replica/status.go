package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/types/known/durationpb"

	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

const (
	// statusTimeout limits a status request to a member on a LAN.
	statusTimeout = 500 * time.Millisecond
	// leaderlessAfter is how long a member may go without leader contact before it is reported as leaderless.
	leaderlessAfter = time.Second
)

// MemberStatuses queries every member and returns its status, without its API addresses, version and level.
// It takes half a second if a member does not respond. The state hashes are as of the entry at hashIndex.
func (r *Replica) MemberStatuses(ctx context.Context) (all []*clusterv1.Member, hashIndex uint64) {
	members := r.Members()
	found := r.fetchStatuses(ctx, members)
	all = memberStatuses(members, found, r.latency.timeout(leaderlessAfter))
	hashIndex = commonHashIndex(found)
	hashes := r.queryStatuses(ctx, slices.DeleteFunc(members, func(m Member) bool { return found[m.ID].GetHashIndex() < hashIndex }),
		&clusterv1.StatusRequest{HashIndex: hashIndex})
	for _, m := range all {
		if status := hashes[m.GetId()]; status != nil {
			m.StateHash = status.StateHash
		}
	}
	return all, hashIndex
}

// maxHashLag is how many entries a member may lag and still have its state compared. The others must still
// remember their hash at that index.
const maxHashLag = 2048

// commonHashIndex returns the last entry that all members have applied, ignoring members that lag far or
// report no index.
func commonHashIndex(found map[string]*clusterv1.StatusResponse) (index uint64) {
	var last uint64
	for _, status := range found {
		last = max(last, status.GetHashIndex())
	}
	index = last
	for _, status := range found {
		if at := status.GetHashIndex(); at > 0 && at+maxHashLag >= last {
			index = min(index, at)
		}
	}
	return index
}

// memberStatuses builds the member list from status responses. A nil status means no response.
func memberStatuses(members []Member, found map[string]*clusterv1.StatusResponse, maxSilence time.Duration) []*clusterv1.Member {
	leaderID := leaderOf(members, found)
	leader := found[leaderID]
	var out []*clusterv1.Member
	for _, m := range members {
		status := found[m.ID]
		s := &clusterv1.Member{Id: m.ID, RaftAddress: m.Address, Leader: m.ID == leaderID, Voter: m.Voter, LastContact: status.GetLastContact(),
			AwaitsThird: slices.Contains(leader.GetAwaiting(), m.ID)}
		if status != nil && leader != nil {
			s.Lag = new(leader.GetCommitIndex() - min(leader.GetCommitIndex(), status.GetAppliedIndex()))
		}
		switch {
		case status == nil:
			s.State = clusterv1.MemberState_MEMBER_STATE_UNREACHABLE
			s.LastContact = leader.GetSilent()[m.ID]
		case status.GetDiskFailure() != "":
			s.State = clusterv1.MemberState_MEMBER_STATE_DISK_FAILED
			s.DiskFailure = status.GetDiskFailure()
		case status.GetDiskFull():
			s.State = clusterv1.MemberState_MEMBER_STATE_DISK_FULL
		case status.GetLeads():
			s.State = clusterv1.MemberState_MEMBER_STATE_HEALTHY
		case status.GetLastContact() == nil || status.GetLastContact().AsDuration() > maxSilence:
			s.State = clusterv1.MemberState_MEMBER_STATE_LEADERLESS
		case s.GetLag() > maxLag:
			s.State = clusterv1.MemberState_MEMBER_STATE_CATCHING_UP
		default:
			s.State = clusterv1.MemberState_MEMBER_STATE_HEALTHY
		}
		out = append(out, s)
	}
	return out
}

// leaderOf returns the leader's ID, or "". A member whose disk hangs knows no leader, but can still ask the others.
func leaderOf(members []Member, found map[string]*clusterv1.StatusResponse) (id string) {
	for _, m := range members {
		if m.Leader {
			return m.ID
		}
		if found[m.ID].GetLeads() && found[m.ID].GetTerm() >= found[id].GetTerm() {
			id = m.ID
		}
	}
	return id
}

// fetchStatuses returns the status of each member, or nil if it does not respond.
func (r *Replica) fetchStatuses(ctx context.Context, members []Member) map[string]*clusterv1.StatusResponse {
	return r.queryStatuses(ctx, members, &clusterv1.StatusRequest{})
}

func (r *Replica) queryStatuses(ctx context.Context, members []Member, request *clusterv1.StatusRequest) map[string]*clusterv1.StatusResponse {
	ctx, cancel := context.WithTimeout(ctx, r.latency.timeout(statusTimeout))
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	found := make(map[string]*clusterv1.StatusResponse, len(members))
	for _, m := range members {
		asking.Go(func() {
			status := r.statusOf(ctx, m, request)
			mu.Lock()
			defer mu.Unlock()
			found[m.ID] = status
		})
	}
	asking.Wait()
	return found
}

func (r *Replica) statusOf(ctx context.Context, m Member, request *clusterv1.StatusRequest) *clusterv1.StatusResponse {
	if m.ID == r.config.ID {
		return r.status(request)
	}
	status, err := r.statusAt(ctx, m.Address, request)
	if err != nil {
		return nil
	}
	return status
}

// statusAt queries the member at address, which need not be in the cluster yet.
func (r *Replica) statusAt(ctx context.Context, address string, request *clusterv1.StatusRequest) (*clusterv1.StatusResponse, error) {
	client, err := r.peers.client(address)
	if err != nil {
		return nil, err
	}
	return client.Status(ctx, request)
}

// status returns this member's status.
func (r *Replica) status(request *clusterv1.StatusRequest) *clusterv1.StatusResponse {
	view := r.config.Store.View()
	s := &clusterv1.StatusResponse{
		Term: r.raft.CurrentTerm(), LastIndex: r.raft.LastIndex(), CommitIndex: r.raft.CommitIndex(), AppliedIndex: r.raft.AppliedIndex(),
		Leads: r.IsLeader(), NonVoter: r.config.NonVoter, DiskFull: r.diskReserve.full.Load(),
		Waits: true, // A leader of v0.6.0 would otherwise give a second member its vote immediately.
		Level: r.config.Store.Supports(), Version: r.config.Version, HashIndex: view.Index(),
	}
	if failure := r.diskReserve.failure(); failure != "" {
		s.DiskFailure = failure
		s.DiskFull = true
	}
	if at := request.GetHashIndex(); at == 0 || at == view.Index() {
		s.StateHash = new(view.Hash())
	} else if hash, ok := r.config.Store.HashAt(at); ok {
		s.HashIndex, s.StateHash = at, new(hash)
	}
	if s.GetLeads() {
		s.Silent, s.Awaiting = r.contacts.silences(), r.voterPolicy.waiting()
	} else if contact := r.raft.LastContact(); !contact.IsZero() {
		s.LastContact = durationpb.New(time.Since(contact))
	}
	return s
}

// Silent returns, by member ID, how long each unresponsive member has been silent. Only the leader knows
// this.
func (r *Replica) Silent() map[string]time.Duration {
	out := map[string]time.Duration{}
	for id, silence := range r.contacts.silences() {
		out[id] = silence.AsDuration()
	}
	return out
}

// contacts records the last contact with members that do not respond to the leader.
type contacts struct {
	raft     *raft.Raft
	observer *raft.Observer

	mu    sync.Mutex
	since map[raft.ServerID]time.Time
}

func newContacts(r *raft.Raft) *contacts {
	c := &contacts{raft: r, since: map[raft.ServerID]time.Time{}}
	// Use the filter, which sees every observation. The channel may drop some.
	c.observer = raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		c.note(o.Data)
		return false
	})
	r.RegisterObserver(c.observer)
	return c
}

func (c *contacts) close() { c.raft.DeregisterObserver(c.observer) }

func (c *contacts) note(what any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch o := what.(type) {
	case raft.FailedHeartbeatObservation:
		c.since[o.PeerID] = o.LastContact
	case raft.ResumedHeartbeatObservation:
		delete(c.since, o.PeerID)
	case raft.PeerObservation:
		delete(c.since, o.Peer.ID)
	case raft.RaftState:
		clear(c.since)
	}
}

func (c *contacts) silences() map[string]*durationpb.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := map[string]*durationpb.Duration{}
	for id, since := range c.since {
		out[string(id)] = durationpb.New(time.Since(since))
	}
	return out
}
