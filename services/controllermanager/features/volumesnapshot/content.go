package volumesnapshot

import (
	"context"
	"fmt"
	"slices"
	"time"

	snapshotv1 "github.com/kubernetes-csi/external-snapshotter/client/v8/apis/volumesnapshot/v1"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
)

const (
	// retryDelay is the requeue delay while a content waits for a node or a volume.
	retryDelay = 5 * time.Second
	// deleteTimeout limits one attempt to delete a snapshot's data.
	deleteTimeout = 10 * time.Minute
)

// syncContent creates and deletes the data of a content.
func (s *served) syncContent(ctx context.Context, req controller.Request) (time.Duration, error) {
	content, ok := s.contents.Get("", req.Name)
	switch {
	case !ok || !isLocal(content) || content.Spec.VolumeSnapshotRef.Namespace != req.Namespace:
		return 0, nil
	case content.DeletionTimestamp != nil:
		return s.deleteContent(ctx, content)
	case !slices.Contains(content.Finalizers, contentFinalizer):
		protected := content.DeepCopy()
		protect(&protected.ObjectMeta, contentFinalizer)
		return 0, s.commit(ctx, new(sdk.Transaction).Update(protected, sdk.Lenient(nil)))
	case !pending(content):
		return 0, nil
	case content.Spec.Source.SnapshotHandle != nil:
		return 0, s.adopt(ctx, content)
	}
	return s.take(ctx, content)
}

// adopt marks a pre-provisioned content as ready. syncNode then checks that its data exists.
func (s *served) adopt(ctx context.Context, content *snapshotv1.VolumeSnapshotContent) error {
	adopted := content.DeepCopy()
	adopted.Status = &snapshotv1.VolumeSnapshotContentStatus{ReadyToUse: new(true), SnapshotHandle: content.Spec.Source.SnapshotHandle, CreationTime: new(time.Now().UnixNano())}
	if _, _, ok := location(content); !ok {
		adopted.Status = &snapshotv1.VolumeSnapshotContentStatus{
			ReadyToUse: new(false), Error: newError("the snapshotHandle must have the form NODE/NAME; copy it from the status of the original VolumeSnapshotContent"),
		}
	}
	return s.commit(ctx, new(sdk.Transaction).UpdateStatus(adopted))
}

// deleteContent applies the deletion policy of a deleted content, once its snapshot is deleted too.
func (s *served) deleteContent(ctx context.Context, content *snapshotv1.VolumeSnapshotContent) (time.Duration, error) {
	if !slices.Contains(content.Finalizers, contentFinalizer) {
		return 0, nil
	}
	ref := content.Spec.VolumeSnapshotRef
	snapshot, err := confirmed(ctx, s.cfg.Client, s.snapshots, ref.Namespace, ref.Name)
	if err != nil || (snapshot != nil && belongs(content, snapshot) && snapshot.DeletionTimestamp == nil) {
		return 0, err
	}
	release, ok := s.reserve(content.Name)
	if !ok {
		return time.Second, nil // The call that takes the snapshot is being cancelled.
	}
	defer release()
	if host, handle, ok := location(content); ok && content.Spec.DeletionPolicy == snapshotv1.VolumeSnapshotContentDelete {
		// The policy may have been changed to Retain since the cache saw it.
		if current, err := sdk.Get[*snapshotv1.VolumeSnapshotContent](ctx, s.cfg.Client, "", content.Name); err != nil || current.ResourceVersion != content.ResourceVersion {
			return time.Second, nil
		}
		if err := s.deleteData(ctx, content, host, handle); err != nil {
			s.warn(content, "SnapshotDeleteError", "The snapshot cannot be deleted from node %s yet: %s", host, status.Convert(err).Message())
			return retryDelay, nil
		}
	}
	released := content.DeepCopy()
	unprotect(&released.ObjectMeta, contentFinalizer)
	return 0, s.commit(ctx, new(sdk.Transaction).Update(released, sdk.Lenient(nil)))
}

func (s *served) deleteData(ctx context.Context, content *snapshotv1.VolumeSnapshotContent, host, handle string) error {
	node := s.cache.NodeOf(host)
	if node == nil {
		s.warn(content, "SnapshotAbandoned", "The node %s has left the cluster. The snapshot's data remains on the node's disk.", host)
		return nil
	}
	// Neither this cache nor the agent's may have seen a volume that was just created.
	for volume, err := range sdk.All[*corev1.PersistentVolume](ctx, s.cfg.Client, sdk.ListOptions{FieldSelector: volumebinding.HostField + "=" + host}) {
		if err != nil {
			return err
		}
		if source, _ := localvolume.SourceOf(volume); source.Snapshot == handle {
			return fmt.Errorf("PersistentVolume %s is being created from the snapshot", volume.Name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()
	conn, err := s.cfg.Dial(node)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = volumev1.NewSnapshotServiceClient(conn).DeleteSnapshot(ctx, &volumev1.DeleteSnapshotRequest{Handle: handle})
	return err
}

// warn records an event on a content's snapshot, where its user can see it, or else on the content.
func (s *served) warn(content *snapshotv1.VolumeSnapshotContent, reason, format string, args ...any) {
	var about sdk.AnyObject = content
	if snapshot := s.snapshotOf(content); snapshot != nil {
		about = snapshot
	}
	s.cfg.Events.EventAbout(about, corev1.EventTypeWarning, reason, format, args...)
}

// snapshotOf returns the cached snapshot that a content is bound to, or nil.
func (s *served) snapshotOf(content *snapshotv1.VolumeSnapshotContent) *snapshotv1.VolumeSnapshot {
	ref := content.Spec.VolumeSnapshotRef
	if snapshot, ok := s.snapshots.Get(ref.Namespace, ref.Name); ok && belongs(content, snapshot) {
		return snapshot
	}
	return nil
}

// reserve marks all of the contents as busy until release is called, or none if one is busy already.
func (s *served) reserve(names ...string) (release func(), ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.ContainsFunc(names, func(name string) bool { return s.busy[name] }) {
		return nil, false
	}
	for _, name := range names {
		s.busy[name] = true
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, name := range names {
			delete(s.busy, name)
		}
	}, true
}
