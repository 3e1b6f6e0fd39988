package volumesnapshot

import (
	"context"
	"slices"
	"sync"
	"time"

	snapshotv1 "github.com/kubernetes-csi/external-snapshotter/client/v8/apis/volumesnapshot/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	claimIndex   = "unfinished snapshots by claim"
	contentIndex = "snapshots by content"
	batchIndex   = "contents by batch"
	hostIndex    = "contents by host"

	// conflictDelay is the requeue delay after a write that was based on a stale cache.
	conflictDelay = 100 * time.Millisecond
)

// served is the controller's state while the CRDs exist.
type served struct {
	*Controller
	snapshots *informer.Informer[*snapshotv1.VolumeSnapshot]
	contents  *informer.Informer[*snapshotv1.VolumeSnapshotContent]
	classes   *informer.Informer[*snapshotv1.VolumeSnapshotClass]

	mu sync.Mutex
	// busy holds the contents for which an agent is being called.
	busy map[string]bool
}

func newServed(c *Controller, caches *controller.Caches) *served {
	s := &served{
		Controller: c, busy: map[string]bool{}, snapshots: controller.Cache[*snapshotv1.VolumeSnapshot](caches),
		contents: controller.Cache[*snapshotv1.VolumeSnapshotContent](caches), classes: controller.Cache[*snapshotv1.VolumeSnapshotClass](caches),
	}
	s.snapshots.AddIndex(claimIndex, func(v *snapshotv1.VolumeSnapshot) []string {
		if !unfinished(v) {
			return nil
		}
		return []string{v.Namespace + "/" + claimName(v)}
	})
	s.snapshots.AddIndex(contentIndex, func(v *snapshotv1.VolumeSnapshot) []string { return []string{contentName(v)} })
	s.contents.AddIndex(batchIndex, func(c *snapshotv1.VolumeSnapshotContent) []string { return []string{c.Annotations[annotationBatch]} })
	s.contents.AddIndex(hostIndex, hostsOf)
	return s
}

// loop is a controller that requeues a key without an error if a cache was stale.
type loop struct {
	name      string
	inputs    []controller.Input
	reconcile func(context.Context, controller.Request) (time.Duration, error)
}

func (l loop) Name() string               { return l.name }
func (l loop) Inputs() []controller.Input { return l.inputs }
func (l loop) Outputs() []string          { return nil }

func (l loop) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	after, err := l.reconcile(ctx, req)
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		return controller.Result{RequeueAfter: conflictDelay}, nil
	}
	return controller.Result{RequeueAfter: after}, err
}

func (s *served) loops() []controller.Controller {
	return []controller.Controller{
		loop{"volumesnapshot", []controller.Input{
			controller.For(controller.Self[*snapshotv1.VolumeSnapshot]),
			controller.For(func(c *snapshotv1.VolumeSnapshotContent) []controller.Request {
				return requests(s.snapshots.ByIndex(contentIndex, c.Name))
			}),
			controller.For(func(*snapshotv1.VolumeSnapshotClass) []controller.Request { return requests(s.snapshots.List()) }),
			from(s.cache.Claims, func(claim *corev1.PersistentVolumeClaim) []controller.Request {
				out := requests(s.unfinishedOf(claim.Namespace, claim.Name))
				if name := volumebinding.SourceSnapshot(claim); name != "" {
					out = append(out, controller.Request{Namespace: claim.Namespace, Name: name})
				}
				return out
			}),
			from(s.cache.Volumes, func(v *corev1.PersistentVolume) []controller.Request {
				if ref := v.Spec.ClaimRef; ref != nil {
					return requests(s.unfinishedOf(ref.Namespace, ref.Name))
				}
				return nil
			}),
		}, s.syncSnapshot},
		loop{"volumesnapshotcontent", []controller.Input{
			// A content's key has its snapshot's namespace, which is charged for the work.
			controller.For(func(c *snapshotv1.VolumeSnapshotContent) []controller.Request {
				return []controller.Request{{Namespace: c.Spec.VolumeSnapshotRef.Namespace, Name: c.Name}}
			}),
			controller.For(func(v *snapshotv1.VolumeSnapshot) []controller.Request {
				return []controller.Request{{Namespace: v.Namespace, Name: contentName(v)}}
			}),
			from(s.cache.Volumes, s.ofVolume),
		}, s.syncContent},
		loop{"volumesnapshotnode", []controller.Input{
			s.nodeChanges(),
			controller.For(func(c *snapshotv1.VolumeSnapshotContent) (out []controller.Request) {
				for _, host := range hostsOf(c) {
					out = append(out, controller.Request{Name: host})
				}
				return out
			}),
		}, s.syncNode},
		loop{"volumesnapshotsource", []controller.Input{
			from(s.cache.Claims, func(claim *corev1.PersistentVolumeClaim) []controller.Request {
				if !slices.Contains(claim.Finalizers, claimFinalizer) {
					return nil
				}
				return controller.Self(claim)
			}),
			controller.For(func(v *snapshotv1.VolumeSnapshot) []controller.Request {
				return []controller.Request{{Namespace: v.Namespace, Name: claimName(v)}}
			}),
		}, s.releaseClaim},
		loop{"volumesnapshotclass", []controller.Input{
			from(s.crds, func(crd *metav1.PartialObjectMetadata) []controller.Request {
				if crd.Name != classCRD || s.cfg.NoClass {
					return nil
				}
				return controller.Self(crd)
			}),
		}, s.ensureClass},
	}
}

// from is controller.For for one of the controller manager's caches, which outlive these loops.
func from[T sdk.AnyObject](cache *informer.Informer[T], keys func(T) []controller.Request) controller.Input {
	return controller.News(sdk.TypeNameOf[T](), func(add func(controller.Request)) func() {
		return cache.OnChange(func(old, now T) {
			var none T
			if any(now) == any(none) {
				now = old
			}
			for _, key := range keys(now) {
				add(key)
			}
		})
	})
}

// ofVolume returns the contents that may be waiting for a volume to get its data.
func (s *served) ofVolume(volume *corev1.PersistentVolume) (out []controller.Request) {
	ref := volume.Spec.ClaimRef
	if ref == nil {
		return nil
	}
	snapshots := s.unfinishedOf(ref.Namespace, ref.Name)
	if claim, ok := s.cache.Claims.Get(ref.Namespace, ref.Name); ok {
		if source, ok := s.snapshots.Get(ref.Namespace, volumebinding.SourceSnapshot(claim)); ok {
			snapshots = append(snapshots, source)
		}
	}
	for _, snapshot := range snapshots {
		out = append(out, controller.Request{Namespace: snapshot.Namespace, Name: contentName(snapshot)})
	}
	return out
}

func requests(snapshots []*snapshotv1.VolumeSnapshot) (out []controller.Request) {
	for _, v := range snapshots {
		out = append(out, controller.Self(v)...)
	}
	return out
}

func (s *served) unfinishedOf(namespace, claim string) []*snapshotv1.VolumeSnapshot {
	return s.snapshots.ByIndex(claimIndex, namespace+"/"+claim)
}

// confirmed returns a cached object, or asks the API server on a cache miss. It returns nil if there is none.
func confirmed[T sdk.AnyObject](ctx context.Context, client *sdk.Client, cache *informer.Informer[T], namespace, name string) (T, error) {
	if obj, ok := cache.Get(namespace, name); ok {
		return obj, nil
	}
	obj, err := sdk.Get[T](ctx, client, namespace, name)
	if apierrors.IsNotFound(err) {
		var none T
		return none, nil
	}
	return obj, err
}

// update adds an update to a transaction if an object has changed.
func update(tx *sdk.Transaction, old, now sdk.AnyObject) {
	if !equality.Semantic.DeepEqual(old, now) {
		tx.Update(now, sdk.Lenient(nil)) // Older CRDs lack some fields.
	}
}

func (s *served) commit(ctx context.Context, tx *sdk.Transaction) error {
	_, err := tx.Commit(ctx, s.cfg.Client)
	if apierrors.IsNotFound(err) {
		return apierrors.NewConflict(snapshotv1.Resource("volumesnapshots"), "", err) // A cache has yet to show a deletion.
	}
	return err
}
