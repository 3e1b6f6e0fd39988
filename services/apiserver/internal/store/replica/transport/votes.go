package transport

import (
	"errors"
	"io"
	"net"
	"slices"
	"syscall"

	"github.com/hashicorp/raft"
)

// poolSize is how many idle connections to a member are kept.
const poolSize = 3

// RequestVote requests a vote. If a pooled connection has closed, for example after a restart, it retries on
// a new one, because Raft would count the error as a denial for the whole election. A duplicate request is
// harmless.
//
// The request omits the candidate's ID. hashicorp/raft 1.8.0 rejects a named candidate that is not a voter in
// the receiver's configuration. The Raft protocol compares only logs: a member that was offline during the
// candidate's promotion does not know of it. If that member denied its vote and the old leader is gone, no
// leader could be elected despite a quorum.
func (t *Transport) RequestVote(id raft.ServerID, target raft.ServerAddress, request *raft.RequestVoteRequest, response *raft.RequestVoteResponse) error {
	nameless := *request
	nameless.ID = nil
	return retryClosed(func() error { return t.NetworkTransport.RequestVote(id, target, &nameless, response) })
}

// RequestPreVote requests a pre-vote in the same way. The request must carry the ID of some voter that the
// receiver knows, and the receiver substitutes one (see receive).
func (t *Transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, request *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse) error {
	return retryClosed(func() error { return t.NetworkTransport.RequestPreVote(id, target, request, response) })
}

// voters returns the voters in the local configuration. Raft may request votes before SetRaft is called.
func (t *Transport) voters() (voters []raft.ServerID) {
	running := t.running.Load()
	if running == nil {
		return nil
	}
	for _, s := range running.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			voters = append(voters, s.ID)
		}
	}
	return voters
}

// retryClosed repeats a call that failed on a closed pooled connection, of which there are at most poolSize.
func retryClosed(call func() error) (err error) {
	for range poolSize + 1 {
		if err = call(); !isClosedConn(err) {
			return err
		}
	}
	return err
}

// isClosedConn reports whether an error comes from an established connection that has closed.
func isClosedConn(err error) bool {
	var decoding interface{ Cause() error } // the codec's errors do not unwrap
	if errors.As(err, &decoding) {
		err = decoding.Cause()
	}
	causes := []error{io.EOF, io.ErrUnexpectedEOF, io.ErrClosedPipe, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}
