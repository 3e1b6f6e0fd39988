package transfer

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

const (
	// An import waits this long for terminating pods, for a deleted PVC to disappear, and for a volume.
	podTimeout      = 2 * time.Minute
	deletionTimeout = 3 * time.Second
	bindTimeout     = 20 * time.Second
	// The delay between two checks doubles from firstPoll to maxPoll.
	firstPoll = 10 * time.Millisecond
	maxPoll   = 500 * time.Millisecond
	// rollBackTimeout bounds the cleanup after a failure.
	rollBackTimeout = 10 * time.Second
	// Manager is the field manager of the import's writes. Compose adopts the unlabelled PVCs that it has created.
	Manager = "muster-volume-import"
)

type claim = corev1.PersistentVolumeClaim

// importer performs one import.
type importer struct {
	*Service
	client transferv1.TransferService_ImportServer
	start  *transferv1.ImportStart
	// created is the PVC that the import has created, and annotated the one whose volume it has requested.
	created, annotated *claim
	// committing is true once the volume may have the data.
	committing bool
}

func (i *importer) run(ctx context.Context) error {
	ctx = objects.WithManager(ctx, Manager)
	if err := i.awaitPods(ctx); err != nil {
		return err
	}
	var c *claim
	err := poll(ctx, deletionTimeout, func() (final bool, err error) {
		if c, err = i.findOrCreate(ctx); err != nil || c.DeletionTimestamp == nil {
			return true, err
		}
		return false, rejection("PVC %s is being deleted: import into another PVC", c.Name)
	})
	if err != nil {
		return err
	}
	if !volumebinding.Bound(c) {
		if c, err = i.bind(ctx, c); err != nil {
			return err
		}
	}
	return i.onNode(ctx, c, func(agent transferv1.NodeTransferServiceClient, at location) error {
		if node := i.start.GetNode(); node != "" && node != at.node.Name {
			return rejection("the volume is on node %s: omit --node, or move the volume with `muster volume move`", at.node.Name)
		}
		return i.relay(ctx, agent, at)
	})
}

// users returns the pods that use the PVC or will use it.
func (i *importer) users(ctx context.Context) ([]*corev1.Pod, error) {
	pods, err := list(ctx, i.Service, &corev1.Pod{}, i.start.GetNamespace(), "status.phase!=Succeeded,status.phase!=Failed")
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(pods, func(p *corev1.Pod) bool { return !slices.Contains(volumebinding.ClaimNames(p), i.start.GetClaim()) }), nil
}

// awaitPods waits for terminating pods. It also rejects a pending pod, which could start before the node has
// reserved the volume.
func (i *importer) awaitPods(ctx context.Context) error {
	reported := false
	return poll(ctx, podTimeout, func() (final bool, err error) {
		pods, err := i.users(ctx)
		if err != nil || len(pods) == 0 {
			return true, err
		}
		for _, pod := range pods {
			if pod.DeletionTimestamp == nil {
				return true, rejection("pod %s uses the PVC: scale its workload to zero first", pod.Name)
			}
		}
		if !reported {
			reported = true
			_ = i.client.Send(&transferv1.ImportResponse{Waiting: "pod " + pods[0].Name + " to terminate"}) // A failure ends ctx.
		}
		return false, rejection("pod %s uses the PVC, and is still terminating", pods[0].Name)
	})
}

// findOrCreate creates a missing PVC as the caller, so that its permissions, admission and quotas apply.
func (i *importer) findOrCreate(ctx context.Context) (*claim, error) {
	namespace, name := i.start.GetNamespace(), i.start.GetClaim()
	c, err := read(ctx, i.Service, &claim{}, namespace, name)
	if !apierrors.IsNotFound(err) {
		return c, err
	}
	if i.start.GetSize() == "" {
		return nil, status.Errorf(codes.NotFound, "PVC %s does not exist in namespace %s: to create it, add --size", name, namespace)
	}
	size, err := bounded.Quantity(i.start.GetSize())
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, "size must be a quantity, such as 10Gi")
	}
	c = &claim{Namespace: namespace, Name: name, Annotations: map[string]string{
		localvolume.AnnotationProvisionOn: i.host(),
	}}
	c.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	c.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: size}
	if class := i.start.GetStorageClass(); class != "" {
		c.Spec.StorageClassName = &class
	}
	stored, err := i.Objects.Create(ctx, i.target(c, namespace, ""), c, false)
	if err != nil {
		return nil, err
	}
	i.created, err = decode(stored, c)
	return i.created, err
}

func (i *importer) host() string {
	if node := i.start.GetNode(); node != "" {
		return access.HostLabel(node)
	}
	return localvolume.AnyNode
}

// bind has the PVC controller provision a volume, as the scheduler would for a pod.
func (i *importer) bind(ctx context.Context, c *claim) (*claim, error) {
	if err := i.checkUnbound(ctx, c); err != nil {
		return nil, err
	}
	if i.created == nil && c.Spec.VolumeName == "" {
		if err := i.annotate(ctx, c, i.host()); err != nil {
			return nil, err
		}
		i.annotated = c
	}
	name := c.Name
	err := poll(ctx, bindTimeout, func() (final bool, err error) {
		if c, err = read(ctx, i.Service, &claim{}, c.Namespace, name); err != nil || volumebinding.Bound(c) {
			return true, err
		}
		if c.Annotations[localvolume.AnnotationProvisionOn] == "" {
			if reason := i.provisioningFailure(ctx, c); reason != "" {
				return true, rejection("PVC %s cannot get a volume: %s", name, reason)
			}
		}
		return false, rejection("PVC %s is still %s: check its events, and that all servers are upgraded", name, c.Status.Phase)
	})
	return c, err
}

// checkUnbound returns why a PVC will not get an empty local volume.
func (i *importer) checkUnbound(ctx context.Context, c *claim) error {
	if c.Spec.VolumeName != "" {
		return nil
	}
	name := volumebinding.ClaimClass(c)
	if name == "" {
		return rejection("PVC %s has no StorageClass: use a class for local volumes, such as %s", c.Name, volumebinding.LocalClass)
	}
	class, err := read(ctx, i.Service, &storagev1.StorageClass{}, "", name)
	switch {
	case err != nil:
		return err
	case class.Provisioner != volumebinding.LocalProvisioner:
		return rejection(notLocal, c.Name)
	case volumebinding.NeedsData(c, class):
		return rejection("PVC %s is waiting for its data from a backup, a snapshot or another volume: import into another PVC", c.Name)
	}
	return nil
}

// annotate requests a volume on host, or withdraws the request if host is nil. It acts as the server, because a pod
// would get a volume without the permission to patch the PVC.
func (i *importer) annotate(ctx context.Context, c *claim, host any) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"uid": c.UID, "annotations": map[string]any{localvolume.AnnotationProvisionOn: host},
	}})
	if err != nil {
		return err
	}
	ctx = access.AsServer(ctx, i.Name, "")
	_, err = i.Objects.Patch(ctx, i.target(c, c.Namespace, c.Name), objects.Patch{Type: types.MergePatchType, Data: patch}, false)
	return err
}

// provisioningFailure returns the message of the PVC's latest ProvisioningFailed event, or "".
func (i *importer) provisioningFailure(ctx context.Context, c *claim) string {
	events, err := list(ctx, i.Service, &corev1.Event{}, c.Namespace, "reason=ProvisioningFailed,involvedObject.uid="+string(c.UID))
	if err != nil || len(events) == 0 {
		return ""
	}
	return slices.MaxFunc(events, func(a, b *corev1.Event) int {
		return cmp.Or(a.LastTimestamp.Compare(b.LastTimestamp.Time), cmp.Compare(a.Name, b.Name))
	}).Message
}

// rollBack withdraws the request for a volume, and deletes the PVC that the import has created, unless it may have
// data or a pod. An empty PVC that stays does not prevent another attempt, so errors are ignored.
func (i *importer) rollBack(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollBackTimeout)
	defer cancel()
	if i.annotated != nil {
		_ = i.annotate(ctx, i.annotated, nil)
	}
	c := i.created
	if c != nil && !i.committing && i.neverUsed(ctx) {
		options := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(c.UID))}
		_, _ = i.Objects.Delete(ctx, i.target(c, c.Namespace, c.Name), options)
	}
}

// neverUsed reports whether the PVC is certain to have no pod, and no data from a former pod or another import.
func (i *importer) neverUsed(ctx context.Context) bool {
	if pods, err := i.users(ctx); err != nil || len(pods) > 0 {
		return false
	}
	c, err := read(ctx, i.Service, &claim{}, i.start.GetNamespace(), i.start.GetClaim())
	if err != nil || c.Spec.VolumeName == "" {
		return err == nil
	}
	if volumebinding.ProvisionedFor(c.Spec.VolumeName) != c.UID {
		return false // An existing volume was waiting for a PVC, and its reclaim policy could delete its data.
	}
	pv, err := read(ctx, i.Service, &corev1.PersistentVolume{}, "", c.Spec.VolumeName)
	return err == nil && pv.Annotations[localvolume.AnnotationPath] == ""
}

// poll returns the result of check once it is final, or after the timeout.
func poll(ctx context.Context, timeout time.Duration, check func() (final bool, err error)) error {
	deadline := time.Now().Add(timeout)
	backoff := wait.Backoff{Initial: firstPoll, Max: maxPoll}
	for {
		if final, err := check(); final || time.Now().After(deadline) {
			return err
		}
		if !wait.Sleep(ctx, backoff.Next()) {
			return status.FromContextError(ctx.Err()).Err()
		}
	}
}
