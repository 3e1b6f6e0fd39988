package transport

import (
	"io"
	"math"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/testing/loopaddr"
)

func TestTheEndOfAConnectionIsKnown(t *testing.T) {
	l, err := net.Listen("tcp", loopaddr.Free().String())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_ = conn.Close()
		}
	}()
	caller, err := raft.NewTCPTransport("127.0.0.1:0", nil, poolSize, time.Second, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer caller.Close()
	err = caller.RequestVote("b", raft.ServerAddress(l.Addr().String()), &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{})
	if !isClosedConn(err) {
		t.Errorf("a call on a connection that ended is answered %T %v", err, err)
	}
	_ = l.Close()
	err = caller.RequestVote("b", raft.ServerAddress(l.Addr().String()), &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{})
	if err == nil || isClosedConn(err) {
		t.Errorf("a call that is refused counts as one on a connection that ended: %v", err)
	}
}

// The second and the third member get their votes at once, and the second has not heard of
// either when the first is lost: it knows only that the first votes.
func TestPreVoteOfAMemberThatKnowsNoOtherVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := wire{make(chan net.Conn), make(chan struct{})}
		both := newTransport(raft.NewNetworkTransport(w, 1, time.Second, io.Discard), reaches(math.MaxUint64), ignoreAppend)
		defer func() { both.CloseStreams(); _ = both.Close() }()
		candidate := follower(t, "m1", "m2", "m3")
		defer func() { _ = candidate.Shutdown().Error() }()
		stop := make(chan struct{})
		defer close(stop)
		go func() {
			for {
				select {
				case rpc := <-both.Consumer():
					request, ok := rpc.Command.(*raft.RequestPreVoteRequest)
					rpc.Respond(&raft.RequestPreVoteResponse{Granted: ok && string(request.ID) == "m1"}, nil)
				case <-stop:
					return
				}
			}
		}()
		for _, step := range []struct {
			running *raft.Raft
			granted bool
		}{{nil, false}, {candidate, true}} {
			both.running.Store(step.running)
			var response raft.RequestPreVoteResponse
			request := raft.RequestPreVoteRequest{ID: []byte("m3"), Term: 2}
			if err := both.RequestPreVote("m2", "wire:1", &request, &response); err != nil || response.Granted != step.granted {
				t.Errorf("granted %v, %v; want %v", response.Granted, err, step.granted)
			}
		}
	})
}

// follower runs Raft as the last of some voters, whose others it cannot reach.
func follower(t *testing.T, voters ...raft.ServerID) *raft.Raft {
	t.Helper()
	logs, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	_, transport := raft.NewInmemTransport("")
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = voters[len(voters)-1], hclog.NewNullLogger()
	var all raft.Configuration
	for _, id := range voters {
		all.Servers = append(all.Servers, raft.Server{ID: id, Address: raft.ServerAddress(id)})
	}
	if err := raft.BootstrapCluster(config, logs, logs, snapshots, transport, all); err != nil {
		t.Fatal(err)
	}
	r, err := raft.NewRaft(config, &raft.MockFSM{}, logs, logs, snapshots, transport)
	if err != nil {
		t.Fatal(err)
	}
	return r
}
