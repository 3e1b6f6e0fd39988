package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/process/budget"
	"github.com/musterhq/muster/internal/process/panics"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

const (
	// firstRetry is the delay after a failed transfer. It doubles up to the job's interval.
	firstRetry = 2 * time.Second
	// confirmTimeout bounds the RPC for an idle group.
	confirmTimeout = 30 * time.Second
)

// sent is a generation that a target has committed.
type sent struct {
	capture    Capture
	generation string
}

// route identifies the target and the volumes of a job.
func (j job) route() string { return j.target + "/" + strings.Join(handles(j.group), "/") }

// namespace returns the namespace of the job's PVCs.
func (j job) namespace() string {
	if claim := j.group[0].pv.Spec.ClaimRef; claim != nil {
		return claim.Namespace
	}
	return ""
}

func (n *Node) lastSent(j job) sent {
	value, _ := n.sent.Load(j.route())
	last, _ := value.(sent)
	return last
}

func (n *Node) runJob(ctx context.Context, j job, s *sender) {
	defer n.sent.Delete(j.route())
	defer n.states.setUnreadable(j, nil)
	next := newSchedule(j.interval)
	failures := 0
	for {
		start := time.Now()
		j.optional = s.optional.Load()
		spent, err := n.update(ctx, j)
		if ctx.Err() != nil {
			return
		}
		n.states.setTransferError(j.group, err)
		n.states.setUnreadable(j, err)
		var delay time.Duration
		if err == nil {
			failures = 0
			delay = next.afterSuccess(spent, time.Since(start), j.optional)
		} else {
			failures++
			delay = next.afterFailure(spent, time.Since(start), j.optional)
		}
		// A single failure to connect is normal while the placement changes.
		if err != nil && (failures > 1 || spent.captured) {
			n.warnOfFailedTransfer(j, err)
		}
		if err == nil && j.optional {
			n.announceInterval(ctx, j, spent.interval())
		}
		if s.required.wait(ctx, delay) != nil {
			return
		}
	}
}

func (n *Node) warnOfFailedTransfer(j job, err error) {
	n.cfg.Logger.Warn("sending a volume to another node failed", "volume", j.group[0].pv.Name, "node", j.target, "error", err)
	why := localvolume.CauseCopyNotUpdated(j.target).Errorf("%s", status.Convert(err).Message())
	for _, v := range j.group {
		n.warn(v, "ReplicationFailed", "The copy on node %s was not updated: %v", j.target, why)
	}
}

// update brings the target up to date, without a capture if nothing has changed. It returns what that has cost
// the pods.
func (n *Node) update(ctx context.Context, j job) (_ cost, err error) {
	defer panics.Recover(n.cfg.Logger, "sending a volume", &err)
	last := n.lastSent(j)
	start := time.Now()
	if last.capture != nil && last.capture.Unchanged(ctx) {
		current, err := n.confirm(ctx, j, last.generation, start)
		if err != nil || current {
			return cost{}, err
		}
	}
	for _, v := range j.group {
		if err := n.ensureActive(ctx, v); err != nil {
			return cost{}, err
		}
	}
	return n.send(ctx, j, false)
}

// confirm tells the target that the volumes equalled a generation at a time. It reports whether the target still has
// that generation.
func (n *Node) confirm(ctx context.Context, j job, generation string, at time.Time) (current bool, _ error) {
	peer, err := n.cfg.Peer(j.target)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	response, err := peer.Confirm(ctx, &volumev1.ConfirmRequest{
		Volumes:    each(j.group, localVolume.ref),
		Generation: generation,
		AgeNanos:   int64(time.Since(at)),
	})
	return response.GetCurrent(), err
}

// Seal implements ReplicaService.
func (n *Node) Seal(ctx context.Context, request *volumev1.SealRequest) (*volumev1.SealResponse, error) {
	if err := checkCount(request.GetVolumes()); err != nil {
		return nil, err
	}
	j := job{target: request.GetTarget()}
	for _, ref := range request.GetVolumes() {
		v, err := n.read(ctx, ref)
		if err != nil {
			return nil, err
		}
		if v.Move == nil || !v.Move.Stopping || v.Move.To != j.target {
			return nil, failedPrecondition("PersistentVolume %s is not stopping for a move to node %s", v.pv.Name, j.target)
		}
		// The gate rejects every pod that takes the lock later, for as long as the move is stopping.
		err = n.cfg.Mounts.Locked(ctx, v.Handle, func(pods []string) error {
			if len(pods) > 0 {
				return failedPrecondition("a pod on node %s still uses PersistentVolume %s", n.cfg.Host, v.pv.Name)
			}
			v, err = n.read(ctx, ref)
			if err != nil || request.GetSkipTransfer() {
				return err
			}
			return n.activate(ctx, v, nil)
		})
		if err != nil {
			return nil, err
		}
		j.group = append(j.group, v)
	}
	if request.GetSkipTransfer() {
		return &volumev1.SealResponse{}, nil
	}
	slices.SortFunc(j.group, byHandle)
	if _, err := n.send(ctx, j, true); err != nil {
		return nil, err
	}
	return &volumev1.SealResponse{}, nil
}

// send transfers one generation of active volumes, and returns what that has cost their pods. A final
// generation waits for no other transfer.
func (n *Node) send(ctx context.Context, j job, final bool) (spent cost, err error) {
	keys := each(j.group, func(v localVolume) string { return j.target + "/" + v.Handle })
	ctx, release, err := n.sends.acquire(ctx, final, keys...)
	if err != nil {
		return spent, err
	}
	defer release()
	ctx, cancel := budget.WithTime(ctx, totalSize(j.group))
	defer cancel()
	defer func() { err = budget.Explain(ctx, err) }()
	lineages, err := n.verify(j.group)
	if err != nil {
		return spent, err
	}
	stream, accepted, err := n.openStream(ctx, j, lineages)
	if err != nil {
		return spent, err
	}
	if !final {
		slots := n.updates
		if accepted.GetFirst() {
			slots = n.firstCopies
		}
		leave, err := slots.Acquire(ctx, j.namespace())
		if err != nil {
			return spent, context.Cause(ctx)
		}
		defer leave()
	}
	base := n.lastSent(j)
	if base.generation != accepted.GetGeneration() {
		base = sent{}
	}
	spent.captured = true
	start := time.Now()
	capture, err := n.cfg.Disk.Capture(ctx, handles(j.group), base.capture, j.optional)
	if err != nil {
		return spent, err
	}
	defer capture.Release()
	spent.pause = capture.Pause()
	if base.capture != nil { // The first capture copies everything, and says nothing about the next.
		spent.capture = time.Since(start)
	}
	captured, err := n.verify(j.group)
	if err != nil {
		return spent, err
	}
	if !slices.Equal(captured, lineages) {
		return spent, failedPrecondition("a volume's directory was replaced during the transfer")
	}
	start = time.Now()
	generation, err := transfer(ctx, stream, capture, len(j.group))
	if base.capture != nil {
		spent.transfer = time.Since(start)
	}
	if err == nil && !final {
		n.sent.Store(j.route(), sent{capture: capture, generation: generation})
	} else if ctx.Err() == nil {
		n.sent.Delete(j.route()) // After an error, the copy may be damaged. The next transfer compares everything.
	}
	return spent, err
}

// openStream starts a stream, and waits until the target has accepted it.
func (n *Node) openStream(ctx context.Context, j job, lineages []string) (
	_ volumev1.ReplicaService_ReplicateClient, accepted *volumev1.ReplicateResponse, _ error,
) {
	refs := each(j.group, localVolume.ref)
	for i, ref := range refs {
		ref.Lineage = lineages[i]
	}
	peer, err := n.cfg.Peer(j.target)
	if err != nil {
		return nil, nil, err
	}
	stream, err := peer.Replicate(ctx)
	if err != nil {
		return nil, nil, err
	}
	err = stream.Send(&volumev1.ReplicateRequest{Volumes: refs})
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, nil, err
	}
	accepted, err = stream.Recv()
	return stream, accepted, err
}

func transfer(ctx context.Context, stream volumev1.ReplicaService_ReplicateClient, capture Capture, count int) (generation string, _ error) {
	for i := range count {
		p := &pipe{
			send: func(data []byte, end bool) error {
				return stream.Send(&volumev1.ReplicateRequest{Data: data, End: end})
			},
			receive: func() (frame, error) { return stream.Recv() },
		}
		err := capture.Send(ctx, i, p)
		if err == nil {
			err = p.finish()
		}
		if errors.Is(err, io.EOF) {
			err = receiverError(stream, err)
		}
		if err != nil {
			return "", err
		}
	}
	committed, err := stream.Recv()
	if err == nil && committed.GetGeneration() == "" {
		err = fmt.Errorf("the receiver did not commit: %w", io.ErrUnexpectedEOF)
	}
	return committed.GetGeneration(), err
}

// receiverError returns why the receiver has ended a stream. sendErr, the error of Send, says only that it has.
func receiverError(stream volumev1.ReplicaService_ReplicateClient, sendErr error) error {
	if err := stream.CloseSend(); err != nil {
		return sendErr
	}
	for {
		if _, err := stream.Recv(); err != nil {
			return err
		}
	}
}
