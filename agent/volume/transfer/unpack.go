package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/filetree/archive"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/budget"
	"github.com/musterhq/muster/internal/process/wait"
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
)

// A pod releases its volumes shortly after it has terminated, and an interrupted import once its node notices.
const (
	releaseTimeout  = 20 * time.Second
	releaseInterval = 100 * time.Millisecond
)

// silenceLimit is how long an import waits for data.
const silenceLimit = time.Hour

var (
	errSilent    = budget.Exceeded("the client has sent no data for %v: check the source of the import", silenceLimit)
	errInUse     = errors.New("a pod uses the volume: stop the pod first")
	errImporting = errors.New("another import into the volume is in progress")
)

// importer performs one import.
type importer struct {
	*Service
	stream transferv1.NodeTransferService_UnpackServer
	volume *transferv1.Volume
	start  *transferv1.ImportStart
}

// Unpack implements NodeTransferService.
func (s *Service) Unpack(stream transferv1.NodeTransferService_UnpackServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	i := importer{Service: s, stream: stream, volume: first.GetVolume(), start: first.GetStep().GetStart()}
	return s.serve(stream.Context(), i.volume, func() error { return i.run(stream.Context()) })
}

func (i importer) run(ctx context.Context) error {
	pv, err := i.reserve(ctx)
	if err != nil {
		return err
	}
	dir := i.cfg.Local.Staging()
	summary, err := i.stage(ctx, pv, dir)
	if err == nil {
		err = i.locked(ctx, i.volume, func(pv *corev1.PersistentVolume, pods []string) error {
			return i.commit(ctx, pv, pods, dir, summary)
		})
	}
	i.finish(pv.Spec.CSI.VolumeHandle, err == nil)
	i.cfg.Wake(pv)
	if summary.GetTrashId() != "" && !i.cfg.Keeps(ctx, pv) {
		summary.TrashId = ""
		summary.Warnings = append(summary.Warnings, "the former data is deleted, because the disk has become too full for the trash")
	}
	// dir has the partial import, or former data that the trash does not keep.
	if removal := directory.Remove(dir); removal != nil && err == nil {
		summary.Warnings = append(summary.Warnings, "the former data stays on the node until its agent restarts: "+removal.Error())
	}
	if err != nil {
		return err
	}
	return i.stream.Send(&transferv1.UnpackResponse{Summary: summary})
}

// reserve keeps pods and other imports off the volume.
func (i importer) reserve(ctx context.Context) (reserved *corev1.PersistentVolume, err error) {
	for deadline := time.Now().Add(releaseTimeout); ; {
		err = i.locked(ctx, i.volume, func(pv *corev1.PersistentVolume, pods []string) error {
			if err := i.check(pv, pods); err != nil {
				return err
			}
			if _, busy := i.importing.LoadOrStore(pv.Spec.CSI.VolumeHandle, true); busy {
				return errImporting
			}
			reserved = pv
			return nil
		})
		busy := errors.Is(err, errInUse) || errors.Is(err, errImporting)
		if !busy || time.Now().After(deadline) {
			return reserved, err
		}
		if !wait.Sleep(ctx, releaseInterval) {
			return nil, ctx.Err()
		}
	}
}

// check returns why the volume's data must not be replaced.
func (i importer) check(pv *corev1.PersistentVolume, pods []string) error {
	switch {
	case pv.Spec.CSI.ReadOnly, slices.Contains(pv.Spec.MountOptions, "ro"):
		return errors.New("the PersistentVolume is read-only for pods, and therefore for an import")
	case pv.Annotations[localvolume.AnnotationHeld] != "":
		return errors.New("the volume is being restored: wait for that restore")
	case len(pods) > 0:
		return errInUse
	case i.start.GetOverwrite():
		return nil
	}
	if err := i.cfg.Replicas.Intact(pv.Spec.CSI.VolumeHandle); err != nil {
		return fmt.Errorf("an import into this volume needs --overwrite, because %w", err)
	}
	hasData, err := i.cfg.Local.HasData(pv.Spec.CSI.VolumeHandle)
	if hasData {
		return status.Error(codes.AlreadyExists, "the volume already has data: to delete and replace it, add --overwrite")
	}
	return err
}

// stage receives the archive into a new directory, and syncs it.
func (i importer) stage(ctx context.Context, pv *corev1.PersistentVolume, dir string) (*transferv1.Summary, error) {
	size := volumebinding.Size(pv.Spec.Capacity)
	if err := i.cfg.Local.Prepare(dir, withMargin(size)); err != nil { // commit lowers the quota.
		return nil, err
	}
	var summary archive.Summary
	request := space.Request{Kind: space.Volume, Handle: pv.Spec.CSI.VolumeHandle, Paths: []string{dir}}
	err := i.cfg.Write(ctx, request, func(ctx context.Context) (err error) {
		if err := i.stream.Send(&transferv1.UnpackResponse{}); err != nil {
			return err
		}
		ctx, cancel := budget.WithTime(ctx, size)
		defer cancel()
		summary, err = i.extract(ctx, pv, &archive.Receiver{Receive: func() ([]byte, error) { return i.await(ctx) }}, dir)
		return budget.Explain(ctx, err)
	})
	switch {
	case errors.Is(err, archive.ErrTooLarge), errors.Is(err, syscall.EDQUOT):
		return nil, status.Errorf(codes.ResourceExhausted,
			"the files need more than the volume's size of %s: use a larger --size, or expand an existing PVC", volumebinding.Bytes(size))
	case err != nil:
		return nil, err
	}
	result := summaryOf(summary)
	result.Warnings = append(result.Warnings, warnOfExcess(summary, size)...)
	return result, directory.Sync(dir)
}

// await is like receive, but gives up on a silent client, which would keep the volume and one of the node's transfers.
func (i importer) await(ctx context.Context) ([]byte, error) {
	var data []byte
	done := make(chan error, 1)
	go func() { // The end of the call interrupts Recv.
		var err error
		data, err = i.receive()
		done <- err
	}()
	select {
	case err := <-done:
		return data, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-time.After(silenceLimit):
		return nil, errSilent
	}
}

func (i importer) receive() ([]byte, error) {
	r, err := i.stream.Recv()
	switch {
	case errors.Is(err, io.EOF):
		return nil, status.Error(codes.Aborted, "the client did not commit the import")
	case r.GetStep().GetCommit():
		return r.GetStep().GetData(), io.EOF
	}
	return r.GetStep().GetData(), err
}

// commit swaps dir with the volume, which is locked.
func (i importer) commit(ctx context.Context, pv *corev1.PersistentVolume, pods []string, dir string, summary *transferv1.Summary) error {
	if err := i.check(pv, pods); err != nil {
		return err
	}
	return i.replace(ctx, pv, func() (err error) {
		summary.TrashId, err = i.cfg.Exchange(dir, pv)
		return err
	})
}
