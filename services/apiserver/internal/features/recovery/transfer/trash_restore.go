package transfer

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// releaseTimeout is how long a restore waits for the PVC that it replaces to disappear, and for that PVC's pods.
const releaseTimeout = 35 * time.Second

// VolumeFromTrash returns the PersistentVolume that gives a PVC the data of an entry.
func VolumeFromTrash(e *trashv1.Entry, name string, c *corev1.PersistentVolumeClaim) *corev1.PersistentVolume {
	was := e.GetVolume()
	pv := volumebinding.NewLocal(c, &storagev1.StorageClass{
		Name:          volumebinding.ClaimClass(c),
		ReclaimPolicy: new(corev1.PersistentVolumeReclaimPolicy(was.GetReclaimPolicy())),
		MountOptions:  was.GetMountOptions(),
	}, access.HostLabel(e.GetNode()))
	pv.Name, pv.Spec.CSI.VolumeHandle = name, name
	if was.GetSize() > volumebinding.Size(pv.Spec.Capacity) {
		pv.Spec.Capacity = storage(was.GetSize())
	}
	for _, key := range localvolume.PolicyAnnotations() {
		if value, ok := was.GetPolicy()[key]; ok {
			pv.Annotations[key] = value
		}
	}
	localvolume.SetSource(pv, localvolume.Source{Trash: e.GetId()})
	return pv
}

func storage(bytes int64) corev1.ResourceList {
	return corev1.ResourceList{corev1.ResourceStorage: *resource.NewQuantity(bytes, resource.BinarySI)}
}

// restorer performs one restore from the trash. It creates the PVC as the caller, and then the PersistentVolume for
// that PVC's UID. A volume that was reserved by name could outlast the namespace, and pass to its successor.
type restorer struct {
	*Service
	request *trashv1.RestoreRequest
	entry   *trashv1.Entry
	// volume is the name of the new PersistentVolume.
	volume string
	// detached skips the wait for the data.
	detached bool
	// annotations are added to the new PVC.
	annotations map[string]string
	// copies leaves the entry in the trash.
	copies bool
}

// Restore implements TrashService.
func (t *Trash) Restore(ctx context.Context, r *trashv1.RestoreRequest) (*trashv1.RestoreResponse, error) {
	if r.GetOverwrite() && r.GetSize() == 0 && t.Replace != nil {
		if volume, ok, err := t.Replace(ctx, r); ok {
			return &trashv1.RestoreResponse{Volume: volume}, err
		}
	}
	job := &restorer{Service: t.service, request: r}
	err := t.restore(ctx, job)
	return &trashv1.RestoreResponse{Volume: job.volume}, err
}

// Begin is Restore for a PVC that does not exist, but does not wait for the node. It performs the planned restore
// with the annotations that p.Claim has now.
func (t *Trash) Begin(ctx context.Context, p Preview) error {
	return t.restore(ctx, &restorer{Service: t.service, request: p.request, detached: true, annotations: p.Claim.Annotations, copies: p.Copies})
}

// Preview is a restore from the trash that has been checked for the caller.
type Preview struct {
	Entry *trashv1.Entry
	// Claim is the PVC to create.
	Claim *corev1.PersistentVolumeClaim
	// Copies is true if the entry stays in the trash.
	Copies bool

	request *trashv1.RestoreRequest
}

// Preview plans a restore. With keep, the entry stays in the trash if its node can copy it.
func (t *Trash) Preview(ctx context.Context, r *trashv1.RestoreRequest, keep bool) (Preview, error) {
	job := &restorer{Service: t.service, request: r, copies: keep}
	if err := t.prepare(ctx, job); err != nil {
		return Preview{}, err
	}
	if _, err := job.chooseVolume(ctx, nil); err != nil {
		return Preview{}, err
	}
	c := job.newClaim(nil)
	return Preview{Entry: job.entry, Claim: c, Copies: job.copies, request: r}, job.createVolume(ctx, c, true)
}

func (t *Trash) restore(ctx context.Context, job *restorer) error {
	r := job.request
	uri := entryURI(trashv1.TrashService_Restore_FullMethodName, r.GetNode(), r.GetId())
	return t.service.serve(ctx, uri, "trash", r.GetNamespace(), r.GetClaim(), func() error {
		if err := t.prepare(ctx, job); err != nil {
			return err
		}
		return job.run(objects.WithManager(ctx, Manager)) // As after an import, Compose adopts a PVC without labels.
	})
}

// prepare finds a job's entry, and checks that it can be restored.
func (t *Trash) prepare(ctx context.Context, r *restorer) error {
	everything, err := t.authorize(ctx, "create", r.request.GetNamespace())
	if err != nil {
		return err
	}
	r.entry, err = t.find(ctx, r.request.GetNode(), r.request.GetId(), r.request.GetNamespace(), everything)
	switch {
	case err != nil:
		return err
	case r.entry.GetEvicted():
		return rejection("node %s has deleted the data, because its disk was short of space: restore a backup", r.entry.GetNode())
	case max(r.entry.GetVolume().GetSize(), r.request.GetSize()) <= 0:
		return rejection("the volume's size is unknown: add --size")
	case r.entry.GetExpires() != nil && r.request.GetSize() > r.entry.GetVolume().GetSize():
		// An expansion checks the StorageClass and the node's capacity.
		return rejection("a deleted or overwritten volume keeps its size: omit --size, and expand the PVC afterwards")
	}
	r.copies = r.copies || isCaptured(r.entry)
	return nil
}

func (r *restorer) run(ctx context.Context) error {
	existing, err := read(ctx, r.Service, &claim{}, r.request.GetNamespace(), r.request.GetClaim())
	if apierrors.IsNotFound(err) {
		existing = nil
	} else if err != nil {
		return err
	}
	created, err := r.chooseVolume(ctx, existing)
	if err != nil {
		return err
	}
	if !created {
		if err := r.create(ctx, existing); err != nil {
			return err
		}
	}
	if r.detached {
		return nil
	}
	return r.await(ctx)
}

// chooseVolume names the PersistentVolume, and reports whether an interrupted restore has created it. A volume gets
// its former name if possible, under which its backups continue.
func (r *restorer) chooseVolume(ctx context.Context, existing *claim) (created bool, _ error) {
	if r.copies {
		r.volume = "restored-" + r.entry.GetId() + "-" + rand.String(5)
		return false, nil
	}
	volumes, err := list(ctx, r.Service, &corev1.PersistentVolume{}, "", "")
	if err != nil {
		return false, err
	}
	r.volume = r.entry.GetVolume().GetHandle()
	reason := r.entry.GetReason()
	free := (reason == trashv1.Reason_REASON_DELETED || reason == trashv1.Reason_REASON_ORPHANED) && len(validation.IsDNS1123Subdomain(r.volume)) == 0
	for _, pv := range volumes {
		if source, _ := localvolume.SourceOf(pv); source.Trash == r.entry.GetId() && pv.DeletionTimestamp == nil {
			r.volume = pv.Name
			if existing == nil || !volumebinding.ClaimedBy(pv, existing) {
				return false, rejection("the data is already being restored to PersistentVolume %s", pv.Name)
			}
			return true, nil
		}
		free = free && pv.Name != r.volume && (pv.Spec.CSI == nil || pv.Spec.CSI.VolumeHandle != r.volume)
	}
	if !free {
		r.volume = "restored-" + r.entry.GetId()
	}
	return false, nil
}

// create creates the PVC and its PersistentVolume. existing is the PVC that has the name, or nil.
func (r *restorer) create(ctx context.Context, existing *claim) error {
	c := r.newClaim(existing)
	// Nothing is deleted for a volume that the cluster would reject.
	if err := r.createVolume(ctx, c, true); err != nil {
		return err
	}
	if existing != nil && existing.DeletionTimestamp == nil && existing.Spec.VolumeName == r.volume && !volumebinding.Bound(existing) {
		return r.createVolume(ctx, existing, false)
	}
	if existing != nil {
		if err := r.remove(ctx, existing); err != nil {
			return err
		}
	}
	stored, err := r.Objects.Create(ctx, r.target(c, c.Namespace, ""), c, false)
	if err != nil {
		return err
	}
	if c, err = decode(stored, c); err != nil {
		return err
	}
	return r.createVolume(ctx, c, false)
}

func (r *restorer) newClaim(existing *claim) *claim {
	was, volume := r.entry.GetClaim(), r.entry.GetVolume()
	size := max(volume.GetSize(), r.request.GetSize())
	c := &claim{Namespace: r.request.GetNamespace(), Name: r.request.GetClaim()}
	switch {
	case existing != nil:
		c.Labels, c.Annotations = existing.Labels, volumebinding.UserAnnotations(existing)
		if existing.DeletionTimestamp == nil { // The owner of a deleted PVC may be gone.
			c.OwnerReferences = existing.OwnerReferences
		}
		size = max(size, volumebinding.Size(existing.Status.Capacity)) // No node may have granted its request.
	case was.GetNamespace() == c.Namespace && was.GetName() == c.Name:
		c.Labels, c.Annotations = was.GetLabels(), was.GetAnnotations()
	}
	for key, value := range r.annotations {
		metav1.SetMetaDataAnnotation(&c.ObjectMeta, key, value)
	}
	for _, mode := range volume.GetAccessModes() {
		c.Spec.AccessModes = append(c.Spec.AccessModes, corev1.PersistentVolumeAccessMode(mode))
	}
	c.Spec.StorageClassName, c.Spec.VolumeName = new(volume.GetStorageClass()), r.volume
	c.Spec.Resources.Requests = storage(size)
	return c
}

// createVolume acts as the server, because the caller may already use the data.
func (r *restorer) createVolume(ctx context.Context, c *claim, dryRun bool) error {
	pv := VolumeFromTrash(r.entry, r.volume, c)
	localvolume.SetSource(pv, localvolume.Source{Trash: r.entry.GetId(), Copy: r.copies})
	_, err := r.Objects.Create(access.AsServer(ctx, r.Name, ""), r.target(pv, "", ""), pv, dryRun)
	return err
}

// remove deletes the PVC that has the name, as the caller. Its data follows its reclaim policy into the trash.
func (r *restorer) remove(ctx context.Context, existing *claim) error {
	if err := r.checkReplaceable(ctx, existing); err != nil {
		return err
	}
	if existing.DeletionTimestamp == nil {
		options := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(existing.UID))}
		if _, err := r.Objects.Delete(ctx, r.target(existing, existing.Namespace, existing.Name), options); err != nil {
			return err
		}
	}
	return poll(ctx, releaseTimeout, func() (final bool, _ error) {
		_, err := read(ctx, r.Service, &claim{}, existing.Namespace, existing.Name)
		switch {
		case apierrors.IsNotFound(err):
			return true, nil
		case err != nil:
			return true, err
		}
		return false, rejection("PVC %s is still being deleted: repeat the command when the PVC is gone", existing.Name)
	})
}

func (r *restorer) checkReplaceable(ctx context.Context, existing *claim) error {
	name := existing.Name
	if existing.DeletionTimestamp == nil && !r.request.GetOverwrite() {
		return rejection("PVC %s exists: to replace it and move its data to the trash, add --overwrite, or choose another name with --as", name)
	}
	if existing.Spec.VolumeName != "" {
		pv, err := read(ctx, r.Service, &corev1.PersistentVolume{}, "", existing.Spec.VolumeName)
		if err == nil && volumebinding.LocalHost(pv) == "" {
			return rejection("PVC %s is not a local volume, so the trash would not keep its data: choose another name with --as", name)
		}
		if err != nil && !apierrors.IsNotFound(err) {
			return err
		}
	}
	pods, err := list(ctx, r.Service, &corev1.Pod{}, existing.Namespace, "")
	for _, pod := range pods {
		if pod.Spec.NodeName == "" && podstate.Terminal(pod) { // It stands in for finished work, and does not hold the PVC.
			continue
		}
		if pod.DeletionTimestamp == nil && slices.Contains(volumebinding.ClaimNames(pod), name) {
			return rejection("pod %s uses PVC %s: scale its workload to zero first, or delete the pod if it has finished. "+
				"`muster restore` restarts the pods for you", pod.Name, name)
		}
	}
	return err
}

// await returns when the node has moved the data, and the PVC is bound.
func (r *restorer) await(ctx context.Context) error {
	return poll(ctx, bindTimeout, func() (final bool, _ error) {
		c, err := read(ctx, r.Service, &claim{}, r.request.GetNamespace(), r.request.GetClaim())
		if err != nil {
			return true, err
		}
		pv, err := read(ctx, r.Service, &corev1.PersistentVolume{}, "", r.volume)
		if err != nil {
			return true, err
		}
		if _, waiting := localvolume.SourceOf(pv); !waiting && volumebinding.Bound(c) && c.Spec.VolumeName == r.volume {
			return true, nil
		}
		return false, rejection("PVC %s was created, and is still waiting for its data: see `kubectl describe pvc %[1]s -n %s`", c.Name, c.Namespace)
	})
}
