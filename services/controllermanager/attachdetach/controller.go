package attachdetach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
)

const (
	// warningInterval is how often a pod's warning is repeated.
	warningInterval = 5 * time.Minute
	// retry is the requeue delay after a write that was based on a stale cache.
	retry = time.Second
)

// Controller applies the results of Decide. A request names a node, so that one update of the Node's status
// covers all of its volumes.
type Controller struct {
	client *sdk.Client
	events podcontrol.Recorder
	cache  cache
	warned sync.Map // by node: when each current warning was last recorded
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder) *Controller {
	return &Controller{client: client, events: events, cache: newCache(caches)}
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "attachdetach" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(controller.Self[*corev1.Node]),
		controller.For(func(pod *corev1.Pod) []controller.Request {
			if len(volumebinding.ClaimNames(pod)) == 0 && len(inline(pod)) == 0 {
				return nil
			}
			return nodesOf(pod)
		}),
		controller.For(func(claim *corev1.PersistentVolumeClaim) []controller.Request {
			return nodesOf(c.cache.Users(claim.Namespace, claim.Name)...)
		}),
		controller.For(func(pv *corev1.PersistentVolume) []controller.Request { return nodesOf(c.cache.usersOf(pv)...) }),
		controller.For(func(*storagev1.CSIDriver) (all []controller.Request) {
			for _, node := range c.cache.nodes.List() {
				all = append(all, controller.Request{Name: node.Name})
			}
			return all
		}),
		controller.For(c.ofAttachment),
		controller.ForSelected(lockSelection(), func(lock *coordinationv1.Lease) []controller.Request {
			return append(nodesOf(c.cache.users(lock.Annotations[volumeAnnotation])...), controller.Request{Name: holder(lock)})
		}),
	}
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string {
	return []string{"volumeattachments", controller.Shared("nodes/status"), controller.Shared("leases")}
}

func nodesOf(pods ...*corev1.Pod) []controller.Request {
	var nodes []controller.Request
	for _, pod := range pods {
		if pod.Spec.NodeName != "" {
			nodes = append(nodes, controller.Request{Name: pod.Spec.NodeName})
		}
	}
	return nodes
}

// ofAttachment returns the attachment's node and, once the attachment is gone, the nodes that may be waiting
// for its volume.
func (c *Controller) ofAttachment(a *storagev1.VolumeAttachment) []controller.Request {
	nodes := []controller.Request{{Name: a.Spec.NodeName}}
	if _, exists := c.cache.attachments.Get("", a.Name); !exists {
		nodes = append(nodes, nodesOf(c.cache.users(string(c.cache.identify(a)))...)...)
	}
	return nodes
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	o := c.cache.observe(req.Name)
	plan := Decide(o)
	errs := []error{c.updateNode(ctx, req.Name, o.Node, plan)}
	for _, lock := range c.cache.locks.ByIndex(nodeIndex, req.Name) {
		errs = append(errs, c.unlock(ctx, lock))
	}
	for _, w := range plan.Attach {
		err := c.attach(ctx, req.Name, w.Volume)
		if err != nil && !stale(err) {
			plan.Failed = append(plan.Failed, w.failure(fmt.Sprintf("cannot create the VolumeAttachment for CSI driver %s: %s", w.Spec.CSI.Driver, sdk.Reason(err)))...)
		}
		errs = append(errs, err)
	}
	c.warn(req.Name, plan.Failed, o.Now)
	switch {
	case slices.ContainsFunc(errs, stale):
		plan.RequeueAfter = retry // Usually the watch event comes first.
	case len(plan.Failed) > 0:
		plan.RequeueAfter = cmp.Or(plan.RequeueAfter, warningInterval)
	}
	return controller.Result{RequeueAfter: plan.RequeueAfter}, errors.Join(slices.DeleteFunc(errs, stale)...)
}

var errNotCached = errors.New("the object is not in the cache yet")

// stale reports whether the cache was out of date.
func stale(err error) bool {
	return errors.Is(err, errNotCached) || apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err)
}

// updateNode writes status.volumesAttached and detaches volumes, in a transaction that fails if the Node has
// changed. A volume that the agent marks as in use at the same time therefore stays attached.
func (c *Controller) updateNode(ctx context.Context, name string, node *corev1.Node, plan Plan) error {
	if len(plan.Detach) == 0 && (node == nil || slices.Equal(node.Status.VolumesAttached, plan.Attached)) {
		return nil
	}
	var tx sdk.Transaction
	if node != nil {
		node = node.DeepCopy()
		node.Status.VolumesAttached = plan.Attached
		tx.UpdateStatus(node)
	} else if _, err := sdk.Get[*corev1.Node](ctx, c.client, "", name); !apierrors.IsNotFound(err) {
		return cmp.Or(err, errNotCached)
	}
	for _, attachment := range plan.Detach[:min(len(plan.Detach), sdk.MaxOperations-1)] {
		tx.Delete(attachment)
	}
	if _, err := tx.Commit(ctx, c.client); err != nil {
		return fmt.Errorf("update the attached volumes of node %s: %w", name, err)
	}
	for _, e := range plan.Succeeded {
		c.events.Event(e.Pod, corev1.EventTypeNormal, "SuccessfulAttachVolume", "%s", e.Message)
	}
	return nil
}

// attach creates a VolumeAttachment. For an exclusive volume, the transaction fails if the lock exists.
func (c *Controller) attach(ctx context.Context, node string, v Volume) error {
	var tx sdk.Transaction
	if v.exclusive() {
		tx.Create(v.lock(node))
	}
	if _, err := tx.Create(v.attachment(node)).Commit(ctx, c.client); err != nil {
		return fmt.Errorf("attach volume %s to node %s: %w", v.Name, node, err)
	}
	return nil
}

// unlock deletes a lock once the API server confirms that its VolumeAttachment is gone. A new attachment needs
// a new lock, which has another UID.
func (c *Controller) unlock(ctx context.Context, lock *coordinationv1.Lease) error {
	name := lock.Annotations[attachmentAnnotation]
	if _, ok := c.cache.attachments.Get("", name); ok {
		return nil
	}
	_, err := sdk.Get[*storagev1.VolumeAttachment](ctx, c.client, "", name)
	if err == nil {
		return errNotCached
	}
	if apierrors.IsNotFound(err) {
		err = sdk.Delete[*coordinationv1.Lease](ctx, c.client, metav1.NamespaceSystem, lock.Name, sdk.DeleteOptions{UID: lock.UID})
	}
	if err != nil {
		return fmt.Errorf("unlock volume %s: %w", lock.Annotations[volumeAnnotation], err)
	}
	return nil
}

// warn records the warnings that are new or due again. Every change on a node would repeat them otherwise.
func (c *Controller) warn(node string, warnings []Event, now time.Time) {
	stored, _ := c.warned.LoadAndDelete(node)
	if len(warnings) == 0 {
		return
	}
	before, _ := stored.(map[string]time.Time)
	current := map[string]time.Time{}
	for _, e := range warnings {
		key := string(e.Pod.UID) + e.Message
		current[key] = before[key]
		if now.Sub(before[key]) >= warningInterval {
			current[key] = now
			c.events.Event(e.Pod, corev1.EventTypeWarning, "FailedAttachVolume", "%s", e.Message)
		}
	}
	c.warned.Store(node, current)
}
