package persistentvolumeclaim

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
	"github.com/musterhq/muster/services/controllermanager/internal/volumes"
)

// Controller applies the results of Decide.
type Controller struct {
	client    *sdk.Client
	events    podcontrol.Recorder
	cache     volumes.Cache
	pods      lookup.ByNamespace[*corev1.Pod]
	snapshots Snapshots
	// capacityLock is held from reading the nodes' capacity until the cache shows the new volume, so that the
	// next PVC cannot get the same capacity.
	capacityLock chan struct{}
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder, snapshots Snapshots) *Controller {
	return &Controller{
		client: client, events: events, snapshots: snapshots, cache: volumes.NewCache(caches), pods: lookup.Namespaces[*corev1.Pod](caches),
		capacityLock: make(chan struct{}, 1),
	}
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "persistentvolumeclaim" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(c.withRelatives),
		c.snapshots.Input(),
		controller.For(ofPod),
		controller.For(c.ofVolume),
		controller.For(func(class *storagev1.StorageClass) []controller.Request { return c.unbound(class.Name, "") }),
		controller.For(func(*storagev1.CSIStorageCapacity) []controller.Request { return c.awaitingCapacity() }),
		controller.For(func(*corev1.Node) []controller.Request { return c.awaitingCapacity() }),
	}
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string {
	return []string{controller.Shared("persistentvolumeclaims"), controller.Shared("persistentvolumeclaims/status"),
		controller.Shared("persistentvolumes"), controller.Shared("persistentvolumes/status")}
}

func ofPod(pod *corev1.Pod) []controller.Request {
	var out []controller.Request
	for _, name := range volumebinding.ClaimNames(pod) {
		out = append(out, controller.Request{Namespace: pod.Namespace, Name: name})
	}
	return out
}

// ofVolume returns the PVC that a volume refers to, or the PVCs that could bind to it.
func (c *Controller) ofVolume(v *corev1.PersistentVolume) []controller.Request {
	if ref := v.Spec.ClaimRef; ref != nil {
		if claim, ok := c.cache.Claims.Get(ref.Namespace, ref.Name); ok {
			return c.withRelatives(claim)
		}
		return []controller.Request{{Namespace: ref.Namespace, Name: ref.Name}}
	}
	return c.unbound(volumebinding.VolumeClass(v))
}

// unbound returns the unbound PVCs that have one of the classes.
func (c *Controller) unbound(classes ...string) []controller.Request {
	var out []controller.Request
	for _, claim := range c.cache.Unbound(classes...) {
		out = append(out, controller.Request{Namespace: claim.Namespace, Name: claim.Name})
	}
	return out
}

// awaitingCapacity returns the PVCs that are waiting for local storage capacity.
func (c *Controller) awaitingCapacity() []controller.Request {
	var out []controller.Request
	for _, class := range c.cache.Classes.List() {
		if class.Provisioner != volumebinding.LocalProvisioner {
			continue
		}
		immediate := ptr.Deref(class.VolumeBindingMode, storagev1.VolumeBindingImmediate) == storagev1.VolumeBindingImmediate
		for _, claim := range c.cache.Unbound(class.Name) {
			if immediate || volumebinding.Copies(claim, class) {
				out = append(out, controller.Self(claim)...)
			}
		}
	}
	return out
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	claim, ok := c.cache.Claims.Get(req.Namespace, req.Name)
	if !ok {
		return controller.Result{}, nil
	}
	o, err := c.observe(ctx, claim)
	if err != nil {
		return controller.Result{}, err
	}
	locked := false
	o.Disks = func() []Disk {
		if !locked {
			c.capacityLock <- struct{}{}
			locked = true
		}
		return c.disks()
	}
	defer func() {
		if locked {
			<-c.capacityLock
		}
	}()
	plan := Decide(o)
	client := c.client
	if claim.DeletionTimestamp != nil {
		client = client.AsController("pvc-protection-controller")
	}
	_, err = volumes.Write(ctx, client, volumes.Change{Claim: o.Claim, NewClaim: plan.Claim, Volume: o.before(plan), NewVolume: plan.Volume, Create: plan.New, Unchanged: plan.Unchanged})
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		// The scheduler, a user or another PVC won the race; the cache is about to show that.
		return controller.Result{RequeueAfter: retry}, nil
	}
	if err != nil {
		c.events.Event(claim, corev1.EventTypeWarning, "FailedBinding", "%s", sdk.Reason(err))
		return controller.Result{}, err
	}
	if locked && plan.Volume != nil {
		c.awaitVolume(ctx, plan.Volume)
	}
	for _, e := range plan.Events {
		c.events.Event(claim, e.Type, e.Reason, "%v", e.Err())
	}
	return controller.Result{RequeueAfter: plan.RequeueAfter}, nil
}

// awaitVolume waits until the cache shows a volume with its size. It times out in case the volume was deleted.
func (c *Controller) awaitVolume(ctx context.Context, volume *corev1.PersistentVolume) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for {
		v, ok := c.cache.Volumes.Get("", volume.Name)
		if ok && volumebinding.Size(v.Spec.Capacity) >= volumebinding.Size(volume.Spec.Capacity) {
			return
		}
		if !wait.Sleep(ctx, time.Millisecond) {
			return
		}
	}
}

// retry is the requeue delay after a conflict.
const retry = 100 * time.Millisecond

// before returns the observed version of the planned volume.
func (o Observed) before(plan Plan) *corev1.PersistentVolume {
	if plan.Volume == nil || plan.New {
		return nil
	}
	if o.Volume != nil && o.Volume.Name == plan.Volume.Name {
		return o.Volume
	}
	for _, v := range o.Free {
		if v.Name == plan.Volume.Name {
			return v
		}
	}
	return nil
}

func (c *Controller) observe(ctx context.Context, claim *corev1.PersistentVolumeClaim) (Observed, error) {
	o := Observed{Claim: claim, Now: time.Now(), Pods: c.cache.Users(claim.Namespace, claim.Name)}
	class := volumebinding.ClaimClass(claim)
	o.Class, _ = c.cache.Classes.Get("", class)
	o.Default = c.cache.DefaultClass()
	var err error
	if claim.Spec.VolumeName == "" {
		o.Free = c.cache.Free(claim)
		o.Origin = func() (volumes.Origin, error) { return c.origin(claim) }
	} else if o.Volume, err = c.volumeOf(ctx, claim); err != nil {
		return o, err
	}
	if claim.DeletionTimestamp != nil {
		if o.Cloning, err = c.cloning(ctx, claim); err != nil {
			return o, err
		}
		o.Pods, err = c.users(ctx, claim, o.Pods)
	}
	return o, err
}

// volumeOf returns the volume that a PVC names. An in-place restore exchanges the volumes of two PVCs, so the API server
// must confirm that a bound PVC's volume refers to another PVC.
func (c *Controller) volumeOf(ctx context.Context, claim *corev1.PersistentVolumeClaim) (*corev1.PersistentVolume, error) {
	v, err := c.volume(ctx, claim.Spec.VolumeName)
	if err != nil || v == nil || !volumebinding.Bound(claim) || volumebinding.ClaimedBy(v, claim) {
		return v, err
	}
	return sdk.Get[*corev1.PersistentVolume](ctx, c.client, "", v.Name)
}

// volume falls back to the API server on a cache miss. Volumes arrive through a separate watch, and its lag
// must not mark a PVC as lost.
func (c *Controller) volume(ctx context.Context, name string) (*corev1.PersistentVolume, error) {
	if v, ok := c.cache.Volumes.Get("", name); ok {
		return v, nil
	}
	v, err := sdk.Get[*corev1.PersistentVolume](ctx, c.client, "", name)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return v, err
}

// users confirms with the API server that no pod uses a PVC before its finalizer is removed.
func (c *Controller) users(ctx context.Context, claim *corev1.PersistentVolumeClaim, cached []*corev1.Pod) ([]*corev1.Pod, error) {
	if slices.ContainsFunc(cached, func(pod *corev1.Pod) bool { return Uses(pod, claim) }) {
		return cached, nil
	}
	pods, err := lookup.ListPods(ctx, c.client, sdk.ListOptions{Namespace: claim.Namespace}, c.pods.In(claim.Namespace))
	if err != nil {
		return nil, fmt.Errorf("list the pods of PersistentVolumeClaim %s/%s: %w", claim.Namespace, claim.Name, err)
	}
	return pods, nil
}

func (c *Controller) disks() []Disk {
	var out []Disk
	for _, n := range c.cache.Nodes() {
		out = append(out, Disk{Node: n, Available: c.cache.Available(n.Labels[corev1.LabelHostname])})
	}
	return out
}
