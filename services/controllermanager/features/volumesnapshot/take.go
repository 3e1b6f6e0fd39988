package volumesnapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	snapshotv1 "github.com/kubernetes-csi/external-snapshotter/client/v8/apis/volumesnapshot/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/sdk"
)

// later returns an error after which a batch is retried. Any other error is final.
func later(format string, args ...any) error {
	return status.Errorf(codes.Unavailable, format, args...)
}

func isFinal(err error) bool {
	return !slices.Contains([]codes.Code{codes.Unavailable, codes.Canceled, codes.DeadlineExceeded, codes.Aborted}, status.Code(err))
}

// take takes a content's snapshot together with the others of its batch. All succeed, or none.
func (s *served) take(ctx context.Context, content *snapshotv1.VolumeSnapshotContent) (time.Duration, error) {
	batch, wait := s.batchOf(content)
	if batch == nil {
		return max(wait, time.Millisecond), nil
	}
	var names []string
	for _, c := range batch {
		names = append(names, c.Name)
	}
	release, ok := s.reserve(names...)
	if !ok {
		return retryDelay, nil
	}
	defer release()
	volumes, node, err := s.locate(ctx, batch)
	var taken []*volumev1.SnapshotInfo
	if err == nil {
		if batch, err = s.begin(ctx, batch, volumebinding.LocalHost(volumes[0])); err != nil {
			return 0, err
		}
		taken, err = s.call(ctx, node, batch)
	}
	switch {
	case ctx.Err() != nil:
		return 0, nil
	case err == nil:
		return 0, s.succeed(ctx, batch, volumes, taken)
	case isFinal(err):
		return 0, s.fail(ctx, batch, status.Convert(err).Message())
	}
	s.warn(content, "SnapshotPending", "The snapshot cannot be taken yet: %s", status.Convert(err).Message())
	return retryDelay, nil
}

// locate returns the current volumes of a batch and their node.
func (s *served) locate(ctx context.Context, batch []*snapshotv1.VolumeSnapshotContent) (volumes []*corev1.PersistentVolume, node *corev1.Node, err error) {
	if len(batch) > maxBatch {
		return nil, nil, fmt.Errorf("%d snapshots were requested together, but the limit is %d", len(batch), maxBatch)
	}
	for _, content := range batch {
		volume, err := s.volumeOf(ctx, content)
		if err != nil {
			return nil, nil, err
		}
		volumes = append(volumes, volume)
		host := volumebinding.LocalHost(volume)
		if began := content.Annotations[annotationHost]; (began != "" && began != host) || host != volumebinding.LocalHost(volumes[0]) {
			return nil, nil, errors.New("the volume has moved to another node; create the VolumeSnapshot again")
		}
	}
	host := volumebinding.LocalHost(volumes[0])
	node = s.cache.NodeOf(host)
	if node == nil {
		return nil, nil, later("node %s not found", host)
	}
	return volumes, node, nil
}

// volumeOf reads a content's volume from the API server, because a former primary may still have old data.
func (s *served) volumeOf(ctx context.Context, content *snapshotv1.VolumeSnapshotContent) (*corev1.PersistentVolume, error) {
	ref := content.Spec.VolumeSnapshotRef
	snapshot, err := confirmed(ctx, s.cfg.Client, s.snapshots, ref.Namespace, ref.Name)
	if err != nil {
		return nil, later("%v", err)
	}
	if snapshot == nil || !belongs(content, snapshot) {
		return nil, errors.New("the VolumeSnapshot was deleted before the snapshot was taken")
	}
	_, volume, err := s.source(snapshot)
	if err == nil {
		volume, err = sdk.Get[*corev1.PersistentVolume](ctx, s.cfg.Client, "", volume.Name)
	}
	if err != nil {
		return nil, later("%v", err)
	}
	if volumebinding.LocalHost(volume) == "" || volume.Spec.CSI.VolumeHandle != ptr.Deref(content.Spec.Source.VolumeHandle, "") {
		return nil, fmt.Errorf("PersistentVolumeClaim %q no longer has the volume; create the VolumeSnapshot again", claimName(snapshot))
	}
	if _, waiting := localvolume.SourceOf(volume); waiting {
		return nil, later("PersistentVolumeClaim %q is still waiting for its data", claimName(snapshot))
	}
	return volume, nil
}

// begin records the node and the batch, so that a retry repeats the same call and a deletion finds the data. It
// fails if a content has changed.
func (s *served) begin(ctx context.Context, batch []*snapshotv1.VolumeSnapshotContent, host string) ([]*snapshotv1.VolumeSnapshotContent, error) {
	var tx sdk.Transaction
	for _, content := range batch {
		begun := content.DeepCopy()
		protect(&begun.ObjectMeta, contentFinalizer)
		if begun.Annotations[annotationBatch] == "" {
			metav1.SetMetaDataAnnotation(&begun.ObjectMeta, annotationBatch, batch[0].Name)
		}
		begun.Annotations[annotationHost] = host
		tx.Update(begun, sdk.Lenient(nil))
	}
	done, err := tx.Commit(ctx, s.cfg.Client)
	for i := 0; err == nil && i < len(batch); i++ {
		batch[i], err = sdk.Stored[*snapshotv1.VolumeSnapshotContent](done, i)
	}
	return batch, err
}

// call has the agent take the snapshots. That has no deadline, but deleting one of the contents cancels it.
func (s *served) call(ctx context.Context, node *corev1.Node, batch []*snapshotv1.VolumeSnapshotContent) ([]*volumev1.SnapshotInfo, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer s.contents.OnChange(func(_, now *snapshotv1.VolumeSnapshotContent) {
		if now != nil && now.DeletionTimestamp != nil && slices.ContainsFunc(batch, func(c *snapshotv1.VolumeSnapshotContent) bool { return c.UID == now.UID }) {
			cancel()
		}
	})()
	request := &volumev1.CreateSnapshotsRequest{}
	for _, content := range batch {
		_, handle, _ := location(content)
		request.Snapshots = append(request.Snapshots, &volumev1.SnapshotSpec{Handle: handle, Volume: *content.Spec.Source.VolumeHandle})
	}
	conn, err := s.cfg.Dial(node)
	if err != nil {
		return nil, later("%v", err)
	}
	defer conn.Close()
	response, err := volumev1.NewSnapshotServiceClient(conn).CreateSnapshots(ctx, request)
	if err == nil && len(response.GetSnapshots()) != len(batch) {
		err = fmt.Errorf("node %s reported %d of %d snapshots", node.Name, len(response.GetSnapshots()), len(batch))
	}
	return response.GetSnapshots(), err
}

func (s *served) succeed(ctx context.Context, batch []*snapshotv1.VolumeSnapshotContent, volumes []*corev1.PersistentVolume, taken []*volumev1.SnapshotInfo) error {
	var tx sdk.Transaction
	for i, content := range batch {
		host, handle, _ := location(content)
		ready := content.DeepCopy()
		ready.Status = &snapshotv1.VolumeSnapshotContentStatus{
			SnapshotHandle: new(host + "/" + handle), ReadyToUse: new(true),
			CreationTime: new(taken[i].GetTime().AsTime().UnixNano()), RestoreSize: new(volumebinding.Size(volumes[i].Spec.Capacity)),
		}
		tx.UpdateStatus(ready)
	}
	if err := s.commit(ctx, &tx); err != nil {
		return err
	}
	for i, content := range batch {
		if snapshot := s.snapshotOf(content); snapshot != nil {
			s.cfg.Events.EventAbout(snapshot, corev1.EventTypeNormal, "SnapshotReady", "Snapshot is ready to use. It has %s of data, and paused the pods for %v.",
				volumebinding.Bytes((taken[i].GetSizeBytes()+1<<20-1)>>20<<20), taken[i].GetPause().AsDuration().Round(time.Millisecond))
		}
	}
	return nil
}

func (s *served) fail(ctx context.Context, batch []*snapshotv1.VolumeSnapshotContent, message string) error {
	for contents := range slices.Chunk(batch, maxBatch) {
		var tx sdk.Transaction
		for _, content := range contents {
			failed := content.DeepCopy()
			failed.Status = &snapshotv1.VolumeSnapshotContentStatus{ReadyToUse: new(false), Error: newError(message)}
			tx.UpdateStatus(failed)
		}
		if err := s.commit(ctx, &tx); err != nil {
			return err
		}
		for _, content := range contents {
			s.warn(content, "SnapshotCreationFailed", "%s", message)
		}
	}
	return nil
}
