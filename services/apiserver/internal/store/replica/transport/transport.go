// Package transport implements raft.Transport on the port that Raft shares with gRPC. It multiplexes the two
// protocols, rejects members of another epoch, and works around defects in hashicorp/raft. See DESIGN.md.
package transport

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Config is what New needs.
type Config struct {
	// Mux accepts Raft connections, and Dialer opens them.
	Mux    *Mux
	Dialer Dialer
	// Advertise is this member's address, as host:port.
	Advertise string
	Log       Log
	// BeforeAppend sees every incoming append before Raft does.
	BeforeAppend func(*raft.AppendEntriesRequest)
	Logger       hclog.Logger
}

// Transport wraps raft.NetworkTransport. It fixes a deadlock in hashicorp/raft 1.8.0: when a follower rejects
// an append, the goroutine that reads the pipeline's responses exits, and a sender that is already sending
// blocks forever. The follower then gets no more entries, and the leader cannot shut down.
//
// It also announces commits to idle followers. Raft would wait for the next entry, or for its CommitTimeout.
type Transport struct {
	*raft.NetworkTransport
	Acks   Acks
	hangUp func() // cancels all outgoing calls
	logs   Log
	Term   atomic.Uint64 // the latest term that this member has stored
	// running is the Raft that uses this transport, once it has started.
	running atomic.Pointer[raft.Raft]
	calls   chan raft.RPC // incoming
	end     func()        // stops receive
	resends snapshotBackoff

	mu        sync.Mutex
	pipelines map[*pipeline]struct{}
}

// Log is what the transport needs from the log store.
type Log interface {
	// Stalled returns an error while the disk hangs.
	Stalled() error
	// DurableIndex caps the commit index sent to followers at the last entry on the local disk.
	DurableIndex(index uint64) uint64
	// FillRequest trims a request to the maximum size, and loads the data of its entries.
	FillRequest(request *raft.AppendEntriesRequest) error
	// FirstOnDisk and Contains identify entries and snapshots that this member already has.
	FirstOnDisk() uint64
	Contains(index, term uint64) bool
}

// New returns a transport that is ready for raft.NewRaft.
func New(config Config) *Transport {
	calling, hangUp := context.WithCancel(context.Background())
	t := newTransport(raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: streamLayer{
			Listener:  config.Mux.listeners[ProtocolRaft],
			advertise: address(config.Advertise),
			dialer:    config.Dialer,
			self:      config.Mux.self,
			calling:   calling,
		},
		MaxPool:                 poolSize,
		Timeout:                 ioTimeout,
		MsgpackUseNewTimeFormat: true,
		Logger:                  config.Logger,
	}), config.Log, config.BeforeAppend)
	t.hangUp, t.resends.calling = hangUp, calling
	return t
}

func newTransport(inner *raft.NetworkTransport, logs Log, beforeAppend func(*raft.AppendEntriesRequest)) *Transport {
	closed, end := context.WithCancel(context.Background())
	t := &Transport{NetworkTransport: inner, logs: logs, calls: make(chan raft.RPC), end: end, pipelines: make(map[*pipeline]struct{})}
	go t.receive(closed.Done(), beforeAppend)
	return t
}

// SetRaft gives the transport access to the running Raft's configuration.
func (t *Transport) SetRaft(r *raft.Raft) { t.running.Store(r) }

// CancelCalls aborts all outgoing calls, so that Raft can shut down without waiting for responses.
func (t *Transport) CancelCalls() { t.hangUp() }

// Close closes the transport. Raft calls it too.
func (t *Transport) Close() error {
	t.end()
	return t.NetworkTransport.Close()
}

// Consumer returns the incoming RPCs for Raft.
func (t *Transport) Consumer() <-chan raft.RPC { return t.calls }

// receive passes incoming RPCs to Raft until the transport closes. It gives a pre-vote request the ID of a
// locally known voter, so that only the logs decide: if this member was partitioned, all voters that it knows
// may have been replaced. Appends go to beforeAppend first, and duplicates are filtered (trim, skipSnapshot).
func (t *Transport) receive(closed <-chan struct{}, beforeAppend func(*raft.AppendEntriesRequest)) {
	for {
		select {
		case call := <-t.NetworkTransport.Consumer():
			switch request := call.Command.(type) {
			case *raft.AppendEntriesRequest:
				beforeAppend(request)
				trim(request, t.logs.FirstOnDisk())
			case *raft.InstallSnapshotRequest:
				if t.hasSnapshot(request) {
					go skipSnapshot(call, request.Term)
					continue
				}
			case *raft.RequestPreVoteRequest:
				if voters := t.voters(); len(voters) > 0 {
					request.ID = []byte(voters[0])
				}
			}
			select {
			case t.calls <- call:
			case <-closed:
				return
			}
		case <-closed:
			return
		}
	}
}

// AppendEntries sends a heartbeat, or entries to a lagging follower.
func (t *Transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	if err := t.prepare(request); err != nil {
		return err
	}
	number := t.Acks.Next()
	// Raft would back off after each closed connection, in total for longer than the leader lease.
	err := retryClosed(func() error { return t.NetworkTransport.AppendEntries(id, target, request, response) })
	if err == nil && response.Success {
		t.Acks.accepted(id, number)
	}
	return err
}

// prepare readies an outgoing append. It fails while the disk hangs, caps the commit index at the durable
// index, and limits the request's size.
func (t *Transport) prepare(request *raft.AppendEntriesRequest) error {
	if err := t.logs.Stalled(); err != nil {
		return err
	}
	request.LeaderCommitIndex = t.logs.DurableIndex(request.LeaderCommitIndex)
	if err := t.logs.FillRequest(request); err != nil {
		return err
	}
	if (request.PrevLogEntry > 0 || len(request.Entries) > 0) && t.Term.Load() > request.Term {
		return ErrDeposed
	}
	return nil
}

// ErrDeposed marks an append that was built while the leader was deposed. Its entries may already be the new
// leader's, and Raft would send them under the old term.
var ErrDeposed = errors.New("leadership was lost")
