package volumesnapshot

import (
	"fmt"
	"slices"
	"strings"
	"time"

	snapshotv1 "github.com/kubernetes-csi/external-snapshotter/client/v8/apis/volumesnapshot/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/internal/volumes"
)

// The finalizers and annotations of Kubernetes' snapshot-controller.
const (
	contentFinalizer  = "snapshot.storage.kubernetes.io/volumesnapshotcontent-bound-protection"
	boundFinalizer    = "snapshot.storage.kubernetes.io/volumesnapshot-bound-protection"
	sourceFinalizer   = "snapshot.storage.kubernetes.io/volumesnapshot-as-source-protection"
	claimFinalizer    = "snapshot.storage.kubernetes.io/pvc-as-source-protection"
	annotationDefault = "snapshot.storage.kubernetes.io/is-default-class"
	annotationDeleted = "snapshot.storage.kubernetes.io/volumesnapshot-being-deleted"
)

const (
	// annotationLocal marks a VolumeSnapshot whose finalizers this controller removes after its content is gone.
	annotationLocal = "muster.io/local-snapshot"
	// annotationHost and annotationBatch are set on a content before the agent is called. They hold the node's
	// hostname label, and the name of the first content that is taken in the same pause.
	annotationHost  = "muster.io/node"
	annotationBatch = "muster.io/snapshot-batch"
)

// contentName returns the name of a snapshot's content, which may not exist.
func contentName(s *snapshotv1.VolumeSnapshot) string {
	if name := statusOf(s).BoundVolumeSnapshotContentName; name != nil {
		return *name
	}
	return ptr.Deref(s.Spec.Source.VolumeSnapshotContentName, "snapcontent-"+string(s.UID))
}

func statusOf(s *snapshotv1.VolumeSnapshot) snapshotv1.VolumeSnapshotStatus {
	return ptr.Deref(s.Status, snapshotv1.VolumeSnapshotStatus{})
}

func contentStatus(c *snapshotv1.VolumeSnapshotContent) snapshotv1.VolumeSnapshotContentStatus {
	return ptr.Deref(c.Status, snapshotv1.VolumeSnapshotContentStatus{})
}

func claimName(s *snapshotv1.VolumeSnapshot) string {
	return ptr.Deref(s.Spec.Source.PersistentVolumeClaimName, "")
}

// unfinished reports whether a snapshot is pending or has failed. A snapshot that was taken and then lost is finished.
func unfinished(s *snapshotv1.VolumeSnapshot) bool {
	return s.DeletionTimestamp == nil && !ptr.Deref(statusOf(s).ReadyToUse, false) && statusOf(s).CreationTime == nil
}

func isLocal(c *snapshotv1.VolumeSnapshotContent) bool {
	return c.Spec.Driver == volumebinding.LocalDriver
}

// pending reports whether a content has yet to be taken. An error is final, because each attempt pauses pods.
func pending(c *snapshotv1.VolumeSnapshotContent) bool {
	status := contentStatus(c)
	return c.DeletionTimestamp == nil && isLocal(c) && !ptr.Deref(status.ReadyToUse, false) && status.Error == nil
}

// belongs reports whether a content is bound to a snapshot. Only the content's side can be trusted, because
// a snapshot may name any content.
func belongs(c *snapshotv1.VolumeSnapshotContent, s *snapshotv1.VolumeSnapshot) bool {
	ref := c.Spec.VolumeSnapshotRef
	return ref.Namespace == s.Namespace && ref.Name == s.Name && ref.UID == s.UID
}

// location returns the node of a content's data and its handle there. A snapshotHandle is HOST/HANDLE, because
// a pre-provisioned content has nothing else. ok is false if no data can exist.
func location(c *snapshotv1.VolumeSnapshotContent) (host, handle string, ok bool) {
	if given := c.Spec.Source.SnapshotHandle; given != nil {
		host, handle, _ = strings.Cut(*given, "/")
		return host, handle, host != "" && handle != "" && handle[0] != '.' && !strings.Contains(handle, "/")
	}
	host = c.Annotations[annotationHost]
	return host, "snapshot-" + string(c.Spec.VolumeSnapshotRef.UID), host != ""
}

// originOf returns the data of a snapshot. content may be nil.
func originOf(s *snapshotv1.VolumeSnapshot, content *snapshotv1.VolumeSnapshotContent) (volumes.Origin, error) {
	unusable := func(why string) (volumes.Origin, error) {
		return volumes.Origin{}, fmt.Errorf("VolumeSnapshot %q %s", s.Name, why)
	}
	switch {
	case content == nil || !belongs(content, s):
		return unusable("is not ready")
	case !isLocal(content):
		return unusable("is not a snapshot of a local volume; use a StorageClass of the driver " + content.Spec.Driver)
	case content.DeletionTimestamp != nil && s.DeletionTimestamp != nil:
		return unusable("is being deleted")
	case contentStatus(content).Error != nil:
		return unusable("has failed: " + ptr.Deref(content.Status.Error.Message, ""))
	}
	host, handle, ok := location(content)
	if !ok || !ptr.Deref(contentStatus(content).ReadyToUse, false) {
		return unusable("is not ready")
	}
	return volumes.Origin{
		Source: localvolume.Source{Snapshot: handle}, Host: host, Size: ptr.Deref(content.Status.RestoreSize, 0),
		Objects: []sdk.AnyObject{s, content},
	}, nil
}

// mirror returns the status of a snapshot that is bound to a content, as the snapshot-controller writes it.
func mirror(c *snapshotv1.VolumeSnapshotContent) *snapshotv1.VolumeSnapshotStatus {
	from := contentStatus(c)
	status := &snapshotv1.VolumeSnapshotStatus{BoundVolumeSnapshotContentName: &c.Name, ReadyToUse: new(ptr.Deref(from.ReadyToUse, false)), Error: from.Error}
	if from.CreationTime != nil {
		status.CreationTime = new(metav1.NewTime(time.Unix(0, *from.CreationTime)).Rfc3339Copy())
	}
	if from.RestoreSize != nil {
		status.RestoreSize = resource.NewQuantity(*from.RestoreSize, resource.BinarySI)
	}
	return status
}

func newError(message string) *snapshotv1.VolumeSnapshotError {
	return &snapshotv1.VolumeSnapshotError{Time: new(metav1.Now().Rfc3339Copy()), Message: &message}
}

// protect adds a finalizer, unless the object is being deleted.
func protect(obj *metav1.ObjectMeta, finalizer string) {
	if obj.DeletionTimestamp == nil && !slices.Contains(obj.Finalizers, finalizer) {
		obj.Finalizers = append(obj.Finalizers, finalizer)
	}
}

func unprotect(obj *metav1.ObjectMeta, finalizer string) {
	obj.Finalizers = slices.DeleteFunc(obj.Finalizers, func(f string) bool { return f == finalizer })
}
