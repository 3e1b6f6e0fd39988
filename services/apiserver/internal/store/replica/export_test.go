package replica

import (
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Term is the one of elections.
func (r *Replica) Term() uint64 { return r.raft.CurrentTerm() }

// FirstIndex returns the first entry of the log.
func (r *Replica) FirstIndex() uint64 { return r.storage.logs.FirstOnDisk() }

// Lease returns the leader lease in use.
func (r *Replica) Lease() time.Duration {
	return r.latency.config.Load().(raft.Config).LeaderLeaseTimeout
}

// MissLeader has a member look whether its leader's process has ended.
func (r *Replica) MissLeader() { r.failover.trigger() }

// GrantVote has a leader give a member its vote, or make it a member, whether or not it
// answers: as one does that is cut off in that moment.
func (r *Replica) GrantVote(id, address string) error {
	r.configLock.Lock()
	defer r.configLock.Unlock()
	return r.waitConfigChange(r.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(address), 0, enqueueTimeout))
}

// onDisk is a log that is on disk as far as a function says.
type onDisk func(index uint64) error

func (d onDisk) WaitDurable(index uint64) error { return d(index) }
func (onDisk) LoadData(*raft.Log) error         { return nil }

// ApplyEntry applies a command as it stands in the log, and returns why it could not.
func ApplyEntry(to *state.Store, command *storev1.Command) error {
	data, err := proto.Marshal(command)
	if err != nil {
		return err
	}
	var failure error
	m := newFSM(to, func(err error) { failure = err }, nil, nil, onDisk(func(uint64) error { return nil }))
	m.Apply(&raft.Log{Index: 1, Type: raft.LogCommand, Data: data})
	return failure
}
