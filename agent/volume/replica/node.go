package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/rtt"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// maxVolumes bounds the volumes of one request.
const maxVolumes = 1024

// Node is one node's part in replication, as a primary and as a receiver. It implements ReplicaService, which
// may be served before Run.
type Node struct {
	volumev1.UnimplementedReplicaServiceServer
	cfg      Config
	started  time.Time
	records  records
	leases   leases
	states   volumeStates
	reporter copyReporter
	// copies is locked by handle while a copy changes, after the volume's lock if both are needed. sends is
	// locked by target and handle.
	copies, sends locks
	// firstCopies and updates limit concurrent transfers. They are separate so that a first copy, which can take
	// hours, delays no update.
	firstCopies, updates       *fair.Slots
	replan, resweep, reinspect signal
	diskChanged                signal
	// sent holds the last sent of each route.
	sent sync.Map
	// reads and renewals measure the links to the servers and to the standbys.
	reads, renewals rtt.Estimator
}

// New loads the records. If that fails, the Node rejects all work on volumes that have a placement.
func New(cfg Config) *Node {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	n := &Node{
		cfg:         cfg,
		started:     time.Now(),
		states:      volumeStates{byUID: map[string]volumeState{}},
		replan:      make(signal, 1),
		resweep:     make(signal, 1),
		reinspect:   make(signal, 1),
		diskChanged: make(signal, 1),
		firstCopies: fair.NewSlots(2, 1),
		updates:     fair.NewSlots(3, 1),
	}
	all, err := cfg.Store.Load()
	if err != nil {
		cfg.Logger.Error("reading the records of volume copies failed; replicated volumes are unavailable on this node", "node", cfg.Host, "error", err)
		n.records.loadErr = fmt.Errorf("read the records of volume copies: %w", err)
	}
	n.records.store = cfg.Store
	n.records.current = all
	n.records.writeMutex = make(chan struct{}, 1)
	n.reporter = copyReporter{host: cfg.Host, api: cfg.API, disk: cfg.Disk, records: &n.records, states: &n.states, logger: cfg.Logger}
	n.leases.load(n)
	return n
}

// Changed must be called when Config.Volumes has changed, and when a pod was added to Config.Pods.
func (n *Node) Changed() {
	n.replan.notify()
	n.reinspect.notify()
	n.leases.wake.notify()
}

// DiskChanged must be called when the result of Config.DiskFailure has changed.
func (n *Node) DiskChanged() {
	n.diskChanged.notify()
	n.reinspect.notify()
}

// Run sends generations, renews leases, reports lost data and removes obsolete copies until ctx ends. Fences stay in place.
func (n *Node) Run(ctx context.Context) error {
	defer n.copies.drain()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return n.runSenders(ctx) })
	group.Go(func() error { return n.leases.run(ctx) })
	group.Go(func() error { return n.runSweeps(ctx) })
	group.Go(func() error { return n.runInspections(ctx) })
	group.Go(func() error { return n.runFailureReports(ctx) })
	return group.Wait()
}

// Status implements ReplicaService.
func (n *Node) Status(_ context.Context, request *volumev1.ReplicaServiceStatusRequest) (*volumev1.ReplicaServiceStatusResponse, error) {
	if err := checkCount(request.GetVolumes()); err != nil {
		return nil, err
	}
	response := &volumev1.ReplicaServiceStatusResponse{}
	for _, ref := range request.GetVolumes() {
		handle, r := n.records.find(ref.GetUid())
		complete, _ := hasCopy(n.cfg.Disk, handle, r)
		state := n.states.get(ref.GetUid())
		if r.complete() && !state.current.IsZero() {
			r.Copy.Time = max(r.Copy.Time, state.current.UnixNano())
		}
		response.Volumes = append(response.Volumes, &volumev1.ReplicaStatus{
			Complete:        complete,
			Epoch:           r.Copy.Epoch,
			Sequence:        r.Copy.Sequence,
			CurrentUnixNano: r.Copy.Time,
			GrantedTerm:     r.Granted,
			Error:           status.Convert(state.transferError).Message(),
			DiskFull:        new(errors.Is(state.transferError, ErrFull)),
			LeaseError:      state.leaseError,
		})
	}
	return response, nil
}

func (n *Node) warn(v localVolume, reason, format string, args ...any) {
	if n.cfg.Warn != nil && v.pv.Spec.ClaimRef != nil {
		n.cfg.Warn(v.pv, reason, format, args...)
	}
}

// read returns the current PersistentVolume, provided that it has the UID and the epoch that the caller expects.
func (n *Node) read(ctx context.Context, ref *volumev1.ReplicaVolume) (localVolume, error) {
	start := time.Now()
	pv, err := n.cfg.API.Volume(ctx, ref.GetName())
	if err != nil {
		return localVolume{}, err
	}
	n.reads.Observe(time.Since(start))
	v := decodeVolume(pv)
	switch {
	case v.uid() != ref.GetUid() || v.primary == "":
		return v, failedPrecondition("PersistentVolume %s was replaced, or is not a local volume", pv.Name)
	case v.Epoch != ref.GetEpoch():
		return v, failedPrecondition("PersistentVolume %s is in epoch %d, not %d", pv.Name, v.Epoch, ref.GetEpoch())
	}
	return v, nil
}

func checkCount(refs []*volumev1.ReplicaVolume) error {
	if len(refs) == 0 || len(refs) > maxVolumes {
		return status.Errorf(codes.InvalidArgument, "a request must name 1 to %d volumes", maxVolumes)
	}
	return nil
}

// preconditionError reaches a gRPC client as FAILED_PRECONDITION, and a pod's events as plain text.
type preconditionError string

func (e preconditionError) Error() string { return string(e) }

// GRPCStatus is how gRPC finds the error's code.
func (e preconditionError) GRPCStatus() *status.Status {
	return status.New(codes.FailedPrecondition, string(e))
}

func failedPrecondition(format string, args ...any) error {
	return preconditionError(fmt.Sprintf(format, args...))
}

// untilNextMultiple returns the time until the clock next shows a multiple of an interval. Loops that wait for it
// wake up together.
func untilNextMultiple(interval time.Duration) time.Duration {
	next := time.Now().Truncate(interval).Add(interval)
	return time.Until(next)
}

// signal wakes a loop. Its capacity is 1.
type signal chan struct{}

func (s signal) notify() { wait.Notify(s) }

// wait returns when the signal is raised, after timeout unless it is 0, or with an error when ctx ends.
func (s signal) wait(ctx context.Context, timeout time.Duration) error {
	wait.For(ctx, s, cmp.Or(timeout, wait.Forever))
	return ctx.Err()
}
