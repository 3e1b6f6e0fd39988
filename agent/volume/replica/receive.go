package replica

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/process/budget"
	"github.com/musterhq/muster/internal/process/panics"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// authorize returns the volumes if the caller is their primary and this node is to receive them.
func (n *Node) authorize(ctx context.Context, refs []*volumev1.ReplicaVolume) ([]localVolume, error) {
	if err := checkCount(refs); err != nil {
		return nil, err
	}
	var group []localVolume
	for _, ref := range refs {
		v, err := n.read(ctx, ref)
		switch {
		case err != nil:
			return nil, err
		case v.primary != n.cfg.Caller(ctx) || !slices.Contains(v.targets(), n.cfg.Host):
			return nil, status.Errorf(codes.PermissionDenied, "node %s does not receive PersistentVolume %s from the caller", n.cfg.Host, v.pv.Name)
		case slices.Contains(handles(group), v.Handle):
			return nil, status.Errorf(codes.InvalidArgument, "volume handle %s appears twice", v.Handle)
		}
		group = append(group, v)
	}
	return group, nil
}

// Replicate implements ReplicaService. The primary captures only once this node has locked the copies, so
// generations commit in the order of their capture.
func (n *Node) Replicate(stream volumev1.ReplicaService_ReplicateServer) error {
	begin, err := stream.Recv()
	if err != nil {
		return err
	}
	// Only the current primary may interrupt another transfer.
	group, err := n.authorize(stream.Context(), begin.GetVolumes())
	if err != nil {
		return err
	}
	ctx, release, err := n.copies.acquire(stream.Context(), true, handles(group)...)
	if err != nil {
		return err
	}
	ctx, cancel := budget.WithTime(ctx, totalSize(group))
	defer cancel()
	// Only returning from the handler interrupts the stream's Recv and Send. Run waits for the lock.
	done := make(chan error, 1)
	go func() {
		var err error
		defer release()
		defer func() { done <- err }()
		defer panics.Recover(n.cfg.Logger, "receiving a volume", &err)
		err = n.receive(ctx, stream, begin.GetVolumes())
		n.states.setTransferError(group, err)
	}()
	<-ctx.Done()
	select {
	case err := <-done:
		return err
	default:
		return status.Error(codes.Aborted, context.Cause(ctx).Error())
	}
}

func (n *Node) receive(ctx context.Context, stream volumev1.ReplicaService_ReplicateServer, refs []*volumev1.ReplicaVolume) error {
	group, err := n.authorize(ctx, refs) // The epoch may have ended before the copies were locked.
	if err != nil {
		return err
	}
	first, base, err := n.prepareGroup(ctx, group, refs)
	if err != nil {
		return err
	}
	anyFirst := slices.Contains(first, true)
	at := time.Now() // The primary captures only after the next message.
	if err := stream.Send(&volumev1.ReplicateResponse{First: anyFirst, Generation: base}); err != nil {
		return err
	}
	for i, v := range group {
		err := n.receiveVolume(ctx, stream, v, first[i])
		if errors.Is(err, ErrFull) {
			return errors.Join(err, n.discardIncomplete(group))
		}
		if err != nil {
			return err
		}
	}
	generation := rand.Text()
	if err := n.commit(ctx, group, refs, CopyRecord{Generation: generation, Time: at.UnixNano()}); err != nil {
		return err
	}
	if anyFirst {
		n.reinspect.notify() // A node with a copy looks more often.
	}
	n.reporter.report(ctx, group, at, false)
	return stream.Send(&volumev1.ReplicateResponse{Generation: generation})
}

// prepareGroup prepares the locked copies. It returns which volumes need a first copy, and the generation that all
// copies have, or "".
func (n *Node) prepareGroup(ctx context.Context, group []localVolume, refs []*volumev1.ReplicaVolume) (first []bool, base string, _ error) {
	first = make([]bool, len(group))
	base = n.records.get(group[0].Handle).Copy.Generation
	for i, v := range group {
		hadCopy := n.records.get(v.Handle).complete()
		err := n.prepare(ctx, v, refs[i].GetLineage())
		n.reporter.reportIfNoCopy(ctx, v, hadCopy)
		if err != nil {
			return nil, "", err
		}
		r := n.records.get(v.Handle)
		first[i] = !r.complete()
		if r.Copy.Generation != base {
			base = ""
		}
	}
	return first, base, nil
}

// receiveVolume writes one volume's first copy, or its journal.
func (n *Node) receiveVolume(ctx context.Context, stream volumev1.ReplicaService_ReplicateServer, v localVolume, first bool) error {
	p := &pipe{
		send: func(data []byte, end bool) error {
			return stream.Send(&volumev1.ReplicateResponse{Data: data, End: end})
		},
		receive: func() (frame, error) { return stream.Recv() },
	}
	v.Yields = v.optionalOn(n.cfg.Host)
	if err := n.cfg.Disk.Receive(ctx, v.Volume, first, p); err != nil {
		if first && errors.Is(err, ErrFull) {
			n.reporter.reportNoCopy(ctx, v, localvolume.ReasonDiskFull)
		}
		return fmt.Errorf("receive %s on node %s: %w", v.pv.Name, n.cfg.Host, err)
	}
	return p.finish()
}

// discardIncomplete deletes the locked first copies of an optional standby that does not fit. The volumes before the one
// that has failed would otherwise stay on the disk, and only a complete copy gives way.
func (n *Node) discardIncomplete(group []localVolume) (failed error) {
	for _, v := range group {
		if v.optionalOn(n.cfg.Host) && !n.records.get(v.Handle).complete() {
			_, err := n.cfg.Disk.Move(v.Volume, Copy, Nowhere)
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

// commit records a received generation for all volumes in one write, and then applies their journals.
func (n *Node) commit(ctx context.Context, group []localVolume, refs []*volumev1.ReplicaVolume, generation CopyRecord) error {
	err := n.records.update(func(all map[string]Record) error {
		for i, v := range group {
			r := all[v.Handle]
			next := generation
			next.Lineage = refs[i].GetLineage()
			next.Epoch = v.Epoch
			next.Sequence = r.Copy.Sequence + 1
			next.Journaled = r.complete()
			next.Since = cmp.Or(r.Copy.Since, time.Now().UnixNano())
			next.Retain = retained(v)
			next.Optional = v.optionalOn(n.cfg.Host)
			next.Directory = r.Copy.Directory
			r.Copy = next
			// After a restore of the cluster, the Live directory can be ahead of the volume. It must not pass for the next epoch.
			r.Live.Epoch = min(r.Live.Epoch, v.Epoch)
			all[v.Handle] = r
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	for _, v := range group {
		if err := n.finishCommit(v); err != nil {
			return err
		}
	}
	return nil
}

// prepare makes sure that the locked copy can be overwritten with data of a lineage.
func (n *Node) prepare(ctx context.Context, v localVolume, lineage string) error {
	if lineage == "" || len(lineage) > maxLineage {
		return status.Errorf(codes.InvalidArgument, "a lineage must have 1 to %d bytes", maxLineage)
	}
	if err := n.claimRecord(ctx, v); err != nil {
		return err
	}
	r := n.records.get(v.Handle)
	if r.Live.Installing { // The directory is not a copy, but the volume of an earlier epoch.
		if _, err := n.cfg.Disk.Move(v.Volume, Copy, Live); err != nil {
			return err
		}
	}
	continuesCopy := descends(lineage, r.Copy.Lineage) && r.Copy.Epoch <= v.Epoch
	if r.complete() && !continuesCopy {
		// The primary was restored from a backup, which may be older than this copy.
		if _, err := n.discardCopy(v, true); err != nil {
			return err
		}
	}
	defer n.resweep.notify()
	err := n.records.edit(v, func(r *Record) {
		r.Live.Installing = false
		// A full disk commits no generation, so the copy of a former primary or of a requested standby could never give way.
		r.Copy.Optional = r.complete() && v.optionalOn(n.cfg.Host)
	})
	if err != nil {
		return err
	}
	return n.finishCommit(v)
}

// Confirm implements ReplicaService.
func (n *Node) Confirm(ctx context.Context, request *volumev1.ConfirmRequest) (*volumev1.ConfirmResponse, error) {
	age := time.Duration(max(request.GetAgeNanos(), 0))
	at := time.Now().Add(-age)
	group, err := n.authorize(ctx, request.GetVolumes())
	if err != nil {
		return nil, err
	}
	for _, v := range group {
		r := n.records.get(v.Handle)
		has := n.reporter.reportIfNoCopy(ctx, v, r.complete())
		sameGeneration := r.UID == v.uid() && r.Copy.Generation == request.GetGeneration() && r.Copy.Epoch == v.Epoch
		samePolicy := r.Copy.Retain == retained(v) && r.Copy.Optional == v.optionalOn(n.cfg.Host)
		if !has || !sameGeneration || !samePolicy {
			return &volumev1.ConfirmResponse{}, nil
		}
	}
	n.reporter.report(ctx, group, at, true)
	return &volumev1.ConfirmResponse{Current: true}, nil
}
