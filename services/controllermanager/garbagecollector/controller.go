package garbagecollector

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	lru "github.com/hashicorp/golang-lru/v2"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/kinds"
)

// Recorder records events about invalid owner references.
type Recorder interface {
	Event(obj sdk.Object, eventType, reason, format string, args ...any)
}

// Controller applies the plans of Decide to objects of all served kinds.
type Controller struct {
	client *sdk.Client
	events Recorder
	warned *lru.Cache[types.UID, struct{}] // objects whose invalid owner reference was reported
	gone   *DeletedOwners
	kinds  []sdk.Kind
	caches map[string]kinds.Cache // by type
	byKind map[schema.GroupKind]sdk.Kind
}

// DeletedOwners remembers deleted custom resources, whose CRD may disappear before their dependents are collected.
type DeletedOwners struct {
	*lru.Cache[types.UID, struct{}]
}

// maxDeletedOwners limits the size of DeletedOwners.
const maxDeletedOwners = 16384

// NewDeletedOwners returns an empty set, which outlives restarts of the controller.
func NewDeletedOwners() *DeletedOwners {
	cache, err := lru.New[types.UID, struct{}](maxDeletedOwners)
	if err != nil {
		panic(err) // only fails for a size below 1
	}
	return &DeletedOwners{cache}
}

// New creates the controller for these kinds. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events Recorder, gone *DeletedOwners, all []sdk.Kind) *Controller {
	warned, err := lru.New[types.UID, struct{}](maxWarned)
	if err != nil {
		panic(err) // only fails for a size below 1
	}
	c := &Controller{client: client, events: events, warned: warned, gone: gone, kinds: all, caches: map[string]kinds.Cache{}, byKind: map[schema.GroupKind]sdk.Kind{}}
	for _, k := range c.kinds {
		c.caches[k.Type] = kinds.Cached(caches, k)
		c.byKind[k.GroupKind()] = k
	}
	return c
}

// maxWarned limits the set of objects with a reported invalid owner reference, which prevents an event on
// every change.
const maxWarned = 1024

// Name implements controller.Controller.
func (c *Controller) Name() string { return "garbagecollector" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	var out []controller.Input
	for _, k := range c.kinds {
		out = append(out, controller.ForMetadata(k.Type, func(obj *metav1.PartialObjectMetadata) []controller.Request { return c.affected(k, obj) }))
	}
	return out
}

// Outputs implements controller.Controller. It deletes and patches references
// and finalizers, which no other controller does.
func (c *Controller) Outputs() []string {
	return []string{"metadata.ownerReferences", "metadata.finalizers"}
}

// keyOf names an object of any kind in a request: a type has no slash.
func keyOf(k sdk.Kind, obj metav1.Object) controller.Request {
	return controller.Request{Namespace: obj.GetNamespace(), Name: k.Type + "/" + obj.GetName()}
}

// affected returns the objects to reconcile after a change: the object itself, its dependents if it is gone
// or waits for them, and the owners that wait for it.
func (c *Controller) affected(k sdk.Kind, obj metav1.Object) []controller.Request {
	var out []controller.Request
	current, exists := c.caches[k.Type].Get(obj.GetNamespace(), obj.GetName())
	exists = exists && current.GetUID() == obj.GetUID()
	if exists && (len(obj.GetOwnerReferences()) > 0 || (obj.GetDeletionTimestamp() != nil && len(obj.GetFinalizers()) > 0)) {
		out = append(out, keyOf(k, obj))
	}
	if !exists && k.Custom() {
		c.gone.Add(obj.GetUID(), struct{}{})
	}
	if !exists || deletesDependents(obj) {
		for _, d := range c.dependents(obj.GetUID()) {
			out = append(out, keyOf(d.kind, d.object))
		}
	}
	for _, ref := range obj.GetOwnerReferences() {
		if ok, owner := c.cachedOwner(obj, ref); owner != nil && deletesDependents(owner) {
			out = append(out, keyOf(ok, owner))
		}
	}
	return out
}

type dependent struct {
	kind   sdk.Kind
	object metav1.Object
}

func (c *Controller) dependents(owner types.UID) []dependent {
	var out []dependent
	for _, k := range c.kinds {
		for _, obj := range c.caches[k.Type].OwnedBy(owner) {
			out = append(out, dependent{k, obj})
		}
	}
	return out
}

// ownerKind resolves the kind of an owner. ok is false if the kind is unknown, or if it is namespaced and the
// object is cluster-scoped.
func (c *Controller) ownerKind(obj metav1.Object, ref metav1.OwnerReference) (k sdk.Kind, namespace string, ok bool) {
	gv, err := schema.ParseGroupVersion(ref.APIVersion)
	if err != nil {
		return k, "", false
	}
	k, ok = c.byKind[schema.GroupKind{Group: gv.Group, Kind: ref.Kind}]
	if !ok || (k.Namespaced && obj.GetNamespace() == "") {
		return k, "", false // k is the zero value for an unknown kind
	}
	if k.Namespaced {
		namespace = obj.GetNamespace()
	}
	return k, namespace, true
}

func (c *Controller) cachedOwner(obj metav1.Object, ref metav1.OwnerReference) (sdk.Kind, metav1.Object) {
	k, namespace, ok := c.ownerKind(obj, ref)
	if !ok {
		return k, nil
	}
	if owner, ok := c.caches[k.Type].Get(namespace, ref.Name); ok && owner.GetUID() == ref.UID {
		return k, owner
	}
	return k, nil
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	typ, name, _ := strings.Cut(req.Name, "/")
	i := slices.IndexFunc(c.kinds, func(k sdk.Kind) bool { return k.Type == typ })
	if i < 0 {
		return controller.Result{}, fmt.Errorf("collect %s: unknown type", req.Name)
	}
	k := c.kinds[i]
	obj, ok := c.caches[typ].Get(req.Namespace, name)
	if !ok {
		return controller.Result{}, nil
	}
	o := Observed{Object: obj}
	for _, ref := range obj.GetOwnerReferences() {
		state, err := c.ownerState(ctx, k, obj, ref)
		if err != nil {
			return controller.Result{}, err
		}
		o.Owners = append(o.Owners, state)
	}
	dependents := c.dependents(obj.GetUID())
	for _, d := range dependents {
		o.Dependents = append(o.Dependents, d.object)
	}
	err := c.apply(ctx, k, obj, dependents, Decide(o))
	if apierrors.IsNotFound(err) {
		err = nil // The object was deleted concurrently.
	}
	return controller.Result{}, err
}

// ownerState looks up an owner. Only the API server can confirm its absence, since the cache may be stale.
func (c *Controller) ownerState(ctx context.Context, dependent sdk.Kind, obj *metav1.PartialObjectMetadata, ref metav1.OwnerReference) (OwnerState, error) {
	k, namespace, ok := c.ownerKind(obj, ref)
	if !ok && c.gone.Contains(ref.UID) {
		return Absent, nil
	}
	if !ok {
		c.checkNamespace(dependent, obj, ref, k)
		return Solid, nil
	}
	_, owner := c.cachedOwner(obj, ref)
	if owner == nil {
		got, err := sdk.MetadataOf(c.client, k.Type).Get(ctx, namespace, ref.Name)
		switch {
		case apierrors.IsNotFound(err) || (err == nil && got.GetUID() != ref.UID):
			c.checkNamespace(dependent, obj, ref, k)
			return Absent, nil
		case err != nil:
			return Solid, err
		}
		owner = got
	}
	if deletesDependents(owner) {
		return Waiting, nil
	}
	return Solid, nil
}

// checkNamespace records Kubernetes' event for an owner reference that crosses namespaces.
func (c *Controller) checkNamespace(k sdk.Kind, obj *metav1.PartialObjectMetadata, ref metav1.OwnerReference, owner sdk.Kind) {
	elsewhere := func(o *metav1.PartialObjectMetadata) bool { return o.UID == ref.UID && o.Namespace != obj.Namespace }
	if !owner.Namespaced || c.warned.Contains(obj.UID) || !slices.ContainsFunc(c.caches[owner.Type].List(), elsewhere) {
		return
	}
	c.warned.Add(obj.UID, struct{}{})
	named := &metav1.PartialObjectMetadata{ObjectMeta: obj.ObjectMeta}
	named.SetGroupVersionKind(schema.GroupVersionKind{Group: k.Group, Version: k.Version, Kind: k.Kind})
	c.events.Event(named, corev1.EventTypeWarning, "OwnerRefInvalidNamespace",
		"ownerRef [%s/%s, namespace: %s, name: %s, uid: %s] does not exist in namespace %q",
		ref.APIVersion, ref.Kind, obj.Namespace, ref.Name, ref.UID, obj.Namespace)
}

func (c *Controller) apply(ctx context.Context, k sdk.Kind, obj metav1.Object, dependents []dependent, plan Plan) error {
	if plan.Orphan {
		if err := c.orphan(ctx, obj.GetUID(), dependents); err != nil {
			return err
		}
	}
	if plan.DropFinalizer != "" {
		kept := slices.DeleteFunc(slices.Clone(obj.GetFinalizers()), func(f string) bool { return f == plan.DropFinalizer })
		return patchMeta(ctx, c.client, k, obj, "finalizers", kept)
	}
	if len(plan.DropOwners) > 0 {
		return patchMeta(ctx, c.client, k, obj, "ownerReferences", withoutOwners(obj, plan.DropOwners))
	}
	if plan.Unblock {
		refs := slices.Clone(obj.GetOwnerReferences())
		for i := range refs {
			refs[i].BlockOwnerDeletion = nil
		}
		if err := patchMeta(ctx, c.client, k, obj, "ownerReferences", refs); err != nil {
			return err
		}
	}
	if plan.Delete == "" {
		return nil
	}
	opts := sdk.DeleteOptions{UID: obj.GetUID(), ResourceVersion: obj.GetResourceVersion(), Propagation: plan.Delete}
	if plan.Unblock {
		// The patch has just checked and changed the resourceVersion.
		opts.ResourceVersion = ""
	}
	return sdk.MetadataOf(c.client, k.Type).Delete(ctx, obj.GetNamespace(), obj.GetName(), opts)
}

// orphan removes the owner reference from the dependents.
func (c *Controller) orphan(ctx context.Context, owner types.UID, dependents []dependent) error {
	var errs []error
	for _, d := range dependents {
		err := patchMeta(ctx, c.client, d.kind, d.object, "ownerReferences", withoutOwners(d.object, []types.UID{owner}))
		if err != nil && !apierrors.IsNotFound(err) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func withoutOwners(obj metav1.Object, gone []types.UID) []metav1.OwnerReference {
	return slices.DeleteFunc(slices.Clone(obj.GetOwnerReferences()), func(ref metav1.OwnerReference) bool {
		return slices.Contains(gone, ref.UID)
	})
}

// patchMeta replaces one metadata list, provided that the object's UID and resourceVersion are unchanged.
func patchMeta[E any](ctx context.Context, client *sdk.Client, k sdk.Kind, obj metav1.Object, field string, list []E) error {
	meta := map[string]any{"uid": obj.GetUID(), "resourceVersion": obj.GetResourceVersion(), field: list}
	if len(list) == 0 {
		meta[field] = nil
	}
	patch, err := json.Marshal(map[string]any{"metadata": meta})
	if err != nil {
		return fmt.Errorf("patch %s of %s: %w", field, k.Type, err)
	}
	_, err = sdk.MetadataOf(client, k.Type).Patch(ctx, obj.GetNamespace(), obj.GetName(), types.MergePatchType, patch)
	return err
}
