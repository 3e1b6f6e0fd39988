package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/internal/await"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/transport"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Replica is one Raft member. Its methods are safe for concurrent use from Open until Run returns. Methods
// that contact other members require Run to be running.
type Replica struct {
	config    Config
	epoch     *transport.Epoch
	dialer    transport.Dialer
	mux       *transport.Mux
	storage   *storage
	transport *transport.Transport
	fsm       *fsm
	raft      *raft.Raft
	leaders   *leaderTracker
	contacts  *contacts
	autopilot *autopilot
	// voterPolicy is used only on the leader.
	voterPolicy *voterPolicy
	proposals   *proposals
	pending     *pendingEntries
	reads       *indexBatcher // this member's read index requests to the leader
	// confirmations batches the leader's checks of its own leadership.
	confirmations *indexBatcher
	forwarder     *forwarder
	peers         *peers
	diskReserve   *diskReserve
	purge         *purge
	failover      *fastFailover
	latency       *latency
	peerServices  []func(grpc.ServiceRegistrar)

	openedEmpty     bool         // the log had no command when it was opened
	wasMember       atomic.Bool  // appeared in some configuration of the log
	joined          atomic.Bool  // has voted, or waited for a third voter
	membersChanged  await.Signal // the configuration changed
	configLock      lock         // held while the leader changes the configuration
	transferTargets *transferTargets

	leaving chan struct{} // closed when Run has begun to stop
	halted  chan struct{} // closed when Raft has shut down

	closing sync.Once
	failing sync.Once
	failed  chan struct{} // closed when failure is set
	failure error
}

// Open opens or creates a member's data and starts Raft. The caller must then call Run or Close. An unusable
// data directory yields ErrForeignData, ErrDamaged, ErrKey or ErrInUse.
func Open(config Config) (*Replica, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	r := &Replica{config: config, transferTargets: newTransferTargets(), voterPolicy: newVoterPolicy(), configLock: newLock(), leaving: make(chan struct{}), halted: make(chan struct{}), failed: make(chan struct{})}
	r.storage = memoryStorage()
	r.epoch = &transport.Epoch{Number: config.Epoch, OnSuperseded: func() { r.fail(ErrSuperseded) }}
	if !config.InMemory {
		if r.storage, err = openStorage(config, r.fail); err != nil {
			return nil, fmt.Errorf("open replica: %w", err)
		}
		if r.epoch.Number, err = datadir.Epoch(config.Dir); err == nil {
			err = r.storage.keys.Start()
		}
		if err != nil {
			_ = r.storage.close()
			return nil, fmt.Errorf("open replica: %w", err)
		}
	}
	r.fsm = newFSM(config.Store, r.fail, r.onConfiguration, r.storage.requireLevel, r.storage.logs)
	r.dialer = transport.Dialer{Raw: config.Dial, Epoch: r.epoch, TLS: config.ClientTLS}
	r.failover = newFastFailover(r)
	r.mux = transport.NewMux(config.Listener, r.epoch, config.ServerTLS, config.Logger, r.failover.trigger)
	r.transport = transport.New(transport.Config{
		Mux: r.mux, Dialer: r.dialer, Advertise: config.Advertise, Log: r.storage.logs,
		BeforeAppend: r.storage.keys.BeforeAppend, Logger: newRaftLogger(config.Logger),
	})
	r.peers = newPeers(r.dialer)
	r.proposals = newProposals(r)
	r.diskReserve = newDiskReserve(r)
	r.purge = &purge{replica: r}
	r.reads = newIndexBatcher(r.readIndex)
	r.confirmations = newIndexBatcher(r.confirm)
	r.forwarder = newForwarder(r)
	r.autopilot = newAutopilot(r)
	if err := r.start(); err != nil {
		_ = r.transport.Close()
		_ = r.storage.close()
		return nil, fmt.Errorf("open replica: %w", err)
	}
	return r, nil
}

// start bootstraps the cluster if configured, and starts Raft.
func (r *Replica) start() error {
	rc := raftConfig(r.config)
	if r.config.Bootstrap {
		if err := r.bootstrap(rc); err != nil {
			return fmt.Errorf("bootstrap cluster: %w", err)
		}
	}
	var err error
	if r.openedEmpty, err = r.storage.hasNoCommands(); err != nil {
		return fmt.Errorf("read log: %w", err)
	}
	r.raft, err = raft.NewRaft(rc, r.fsm, r.storage.logs, r.storage.logs.FailStop(&r.transport.Term, r.fail), r.storage.snapshots, r.transport)
	if broken := r.fsm.restoreError(); broken != nil {
		// Raft would fall back to an older snapshot and miss the entries in between.
		if r.raft != nil {
			_ = r.raft.Shutdown().Error()
		}
		if newer := (*state.NewerError)(nil); errors.As(broken, &newer) {
			return broken
		}
		return datadir.Unreadable(r.config.Dir, broken)
	}
	if err != nil {
		return fmt.Errorf("start raft: %w", err)
	}
	r.leaders = newLeaderTracker(r.raft, Member{ID: r.config.ID, Address: r.config.Advertise})
	if r.latency, err = newLatency(r); err != nil {
		return errors.Join(err, r.raft.Shutdown().Error())
	}
	r.transport.SetRaft(r.raft)
	failpoint.Hit("replica/start/running")
	r.storage.logs.EnableAsync(func() bool { return r.IsLeader() && r.transport.Replicating() && !r.diskReserve.full.Load() })
	r.pending = newPendingEntries(r.raft, r.halted, r.transport.Committed)
	r.contacts = newContacts(r.raft)
	return nil
}

func raftConfig(config Config) *raft.Config {
	t := config.Timing.withDefaults()
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(config.ID)
	rc.HeartbeatTimeout = t.Heartbeat
	rc.ElectionTimeout = t.Election
	rc.LeaderLeaseTimeout = t.Lease
	rc.CommitTimeout = t.Commit
	// The log store limits the bytes of a request.
	rc.MaxAppendEntries = 64
	rc.SnapshotInterval = t.SnapshotInterval
	rc.SnapshotThreshold = t.SnapshotThreshold
	rc.TrailingLogs = t.TrailingLogs
	rc.ShutdownOnRemove = false
	rc.NoLegacyTelemetry = true
	rc.Logger = newRaftLogger(config.Logger)
	return rc
}

// Run serves the other members until ctx ends, and returns once all goroutines have stopped. A leader
// transfers leadership first. On a fatal error, Run stops and returns it.
func (r *Replica) Run(ctx context.Context) error {
	defer r.Close()
	work, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	defer stop(ErrStopped)
	g, work := errgroup.WithContext(work)
	server := r.newServer()
	g.Go(func() error { return r.mux.Run(work) })
	g.Go(func() error { r.checkEpoch(work); return nil })
	g.Go(func() error { return r.serve(server) })
	g.Go(func() error { return r.leaders.run(work, r.establishLeadership) })
	g.Go(func() error { return r.autopilot.run(work) })
	g.Go(func() error { return r.diskReserve.run(work) })
	g.Go(func() error { return r.purge.run(work) })
	g.Go(func() error { return r.failover.run(work) })
	g.Go(func() error { return r.latency.run(work) })
	g.Go(func() error { return r.limitLogSize(work) })
	g.Go(func() error { return r.proposals.run(work) })
	g.Go(func() error { return r.pending.run(work) })
	g.Go(func() error { return r.forwarder.run(work) })
	g.Go(func() error { return r.reads.run(work) })
	g.Go(func() error { return r.confirmations.run(work) })

	select {
	case <-ctx.Done():
		r.transferOnShutdown()
	case <-r.failed:
	case <-work.Done():
	}
	close(r.leaving)
	stopServer(server)
	r.transport.CancelCalls()
	_ = r.storage.logs.StopWrites()
	err := r.raft.Shutdown().Error()
	close(r.halted)
	stop(ErrStopped)
	r.transport.CloseStreams()
	err = errors.Join(g.Wait(), err)
	select {
	case <-r.failed:
		return fmt.Errorf("replica %s: %w", r.config.ID, r.failure)
	default:
	}
	if err != nil {
		return fmt.Errorf("replica %s: %w", r.config.ID, err)
	}
	return nil
}

// Close releases the resources of Open. Run calls it too.
func (r *Replica) Close() {
	r.closing.Do(func() {
		r.transport.CancelCalls()
		_ = r.storage.logs.StopWrites()
		_ = r.raft.Shutdown().Error()
		r.leaders.close()
		r.contacts.close()
		r.transport.CloseStreams()
		_ = r.transport.Close()
		r.mux.Close()
		_ = r.peers.close()
		if err := r.storage.close(); err != nil {
			r.config.Logger.Warn("closing the data directory failed", "error", err)
		}
	})
}

// Store returns the store that the log is applied to.
func (r *Replica) Store() *state.Store { return r.config.Store }

// fail makes Run return err.
func (r *Replica) fail(err error) {
	r.failing.Do(func() {
		r.failure = err
		close(r.failed)
	})
}

// serve serves gRPC on the Raft port.
func (r *Replica) serve(server *grpc.Server) error {
	err := server.Serve(r.mux.RPCListener())
	if errors.Is(err, grpc.ErrServerStopped) {
		return nil
	}
	return err
}

// stopServer gives running calls one second to finish.
func stopServer(server *grpc.Server) {
	late := time.AfterFunc(time.Second, server.Stop)
	defer late.Stop()
	server.GracefulStop()
}
