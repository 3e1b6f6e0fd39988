package replica

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

// Attachment derives files from the state's events, and encrypts them with the member's keys. The member calls
// it from several goroutines, but never from the one that applies the log.
type Attachment interface {
	// Register adds the attachment's services for other members.
	Register(grpc.ServiceRegistrar)
	// Sync makes durable what derives from the events so far. It is called before a snapshot is stored, because
	// a restarted member replays only the events after its snapshot.
	Sync()
	// Reencrypt returns once no file needs a key other than the current one. The older keys are then deleted.
	Reencrypt(context.Context) error
}

// Attach sets the member's attachment. Call it before Run.
func (r *Replica) Attach(a Attachment) { r.fsm.attachment.Store(&a) }

// ServePeers adds a service for the other members, who reach it through Peers. Call it before Run.
func (r *Replica) ServePeers(register func(grpc.ServiceRegistrar)) {
	r.peerServices = append(r.peerServices, register)
}

// Keys returns the member's encryption keys, or nil if it keeps nothing on disk.
func (r *Replica) Keys() *keyring.Ring {
	if r.storage.keys == nil {
		return nil
	}
	return r.storage.keys.Ring
}

// Peers returns a connection to the Raft port of each other member, by ID.
func (r *Replica) Peers() (map[string]grpc.ClientConnInterface, error) {
	conns := map[string]grpc.ClientConnInterface{}
	for _, m := range r.Members() {
		if m.ID == r.config.ID {
			continue
		}
		conn, err := r.peers.conn(m.Address)
		if err != nil {
			return nil, fmt.Errorf("member %s: %w", m.ID, err)
		}
		conns[m.ID] = conn
	}
	return conns, nil
}

// syncedSnapshot is a snapshot that is stored only after the attachment's files.
type syncedSnapshot struct {
	raft.FSMSnapshot
	attachment Attachment
}

// Persist implements raft.FSMSnapshot.
func (s syncedSnapshot) Persist(to raft.SnapshotSink) error {
	s.attachment.Sync()
	return s.FSMSnapshot.Persist(to)
}
