package undo

import (
	"context"
	"fmt"
	"iter"
	"math"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const (
	// maxReadBytes limits the recorded and current objects that one plan reads.
	maxReadBytes = 48 << 20
	// maxWorkloads limits the objects of one kind that are searched for references to a Secret.
	maxWorkloads = 500

	crdResource = "customresourcedefinitions.apiextensions.k8s.io"
)

// cluster implements plan.Cluster for one call.
type cluster struct {
	*Service
	ctx context.Context // has the caller

	requested     plan.Change          // the change with the requested ID
	valuesChanged map[types.UID]uint64 // the first change of the command that changed a Secret's values

	id        uint64            // of the first change of the command to undo
	parts     sets.Set[uint64]  // the IDs of all its changes
	resources map[string]string // by kind; includes the kinds of deleted CRDs
	claims    map[string]sets.Set[string]
	trashed   map[string]*trashv1.ListResponse // by namespace
	hosts     map[string]bool                  // whether the Node is ready
	unread    int                              // how many more bytes the plan may read
	gap       bool                             // whether records that the plan needed may be missing
	confined  bool                             // whether the caller may read the command in only one namespace
	truncated bool                             // whether only the requested object's part of the command was read
}

func newCluster(ctx context.Context, s *Service) *cluster {
	return &cluster{Service: s, ctx: ctx, unread: maxReadBytes, parts: sets.New[uint64](), claims: map[string]sets.Set[string]{},
		trashed:   map[string]*trashv1.ListResponse{},
		resources: map[string]string{"PersistentVolumeClaim": "persistentvolumeclaims", "PersistentVolume": "persistentvolumes"}}
}

// Present returns the cluster as the caller in ctx sees it, without a history, for the plan of a restore.
func Present(ctx context.Context, o *objects.Service) plan.Cluster {
	c := newCluster(ctx, &Service{objects: o})
	c.unread = math.MaxInt // The backup bounds what the plan reads.
	return c
}

// Get implements plan.Cluster.
func (c *cluster) Get(key plan.Key, version string) (*plan.Object, error) {
	kind, ok := c.objects.Kinds().ByKind(schema.ParseGroupKind(key.Kind).WithVersion(version))
	if !ok {
		return nil, nil
	}
	stored, err := c.objects.Get(c.ctx, objects.Target{Kind: kind, Namespace: key.Namespace, Name: key.Name}, "")
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return c.decodeStored(stored)
}

// Workloads implements plan.Cluster.
func (c *cluster) Workloads(namespace string) (out []*plan.Object, err error) {
	for _, resource := range []string{"deployments.apps", "statefulsets.apps", "daemonsets.apps", "cronjobs.batch"} {
		kind, _ := c.objects.Kinds().ByStoreResource(resource) // Built-in kinds are always served.
		found, err := c.list(kind, namespace, maxWorkloads)
		if err != nil && !apierrors.IsForbidden(err) {
			return nil, err
		}
		out = append(out, found...)
	}
	return out, nil
}

// Autoscalers implements plan.Cluster.
func (c *cluster) Autoscalers(namespace string) ([]*plan.Object, error) {
	kind, _ := c.objects.Kinds().ByKind(schema.GroupVersionKind{Group: "autoscaling", Version: "v2", Kind: "HorizontalPodAutoscaler"}) // as above
	return c.list(kind, namespace, 0)
}

// Bindings implements plan.Cluster.
func (c *cluster) Bindings(namespace string) (out []*plan.Object, err error) {
	resources := []string{"rolebindings.rbac.authorization.k8s.io"}
	if namespace == "" {
		resources = append(resources, "clusterrolebindings.rbac.authorization.k8s.io")
	}
	for _, resource := range resources {
		kind, _ := c.objects.Kinds().ByStoreResource(resource) // as above
		found, err := c.list(kind, namespace, 0)
		if err != nil && !apierrors.IsForbidden(err) {
			return nil, err
		}
		out = append(out, found...)
	}
	return out, nil
}

func (c *cluster) list(kind *registry.Kind, namespace string, limit int64) (out []*plan.Object, err error) {
	page, err := c.objects.List(c.ctx, objects.Target{Kind: kind, Namespace: namespace}, objects.ListOptions{Limit: limit})
	if err != nil {
		return nil, err
	}
	for _, stored := range page.Items {
		o, err := c.decodeStored(stored)
		if err != nil {
			return nil, err
		}
		out = append(out, o)
	}
	return out, nil
}

func (c *cluster) decodeStored(stored objects.Stored) (*plan.Object, error) {
	encoded, err := c.objects.JSON(stored)
	if err != nil {
		return nil, err
	}
	return c.decode(encoded)
}

// MayPatchStatus implements plan.Cluster.
func (c *cluster) MayPatchStatus(key plan.Key) bool {
	kind, ok := c.objects.Kinds().ByStoreResource(c.resources[key.Kind])
	return ok && c.objects.Authorize(c.ctx, "patch", objects.Target{Kind: kind, Namespace: key.Namespace, Name: key.Name, Subresource: "status"}) == nil
}

// NodeOf implements plan.Cluster.
func (c *cluster) NodeOf(volume *corev1.PersistentVolume) (exists, ready bool) {
	host := volumebinding.LocalHost(volume)
	if host == "" {
		return true, true
	}
	if c.hosts == nil {
		kind, _ := c.objects.Kinds().ByStoreResource("nodes") // Built-in kinds are always served.
		nodes, err := c.list(kind, "", 0)
		if err != nil {
			return false, false
		}
		c.hosts = map[string]bool{}
		slices.SortFunc(nodes, access.CompareSeniority)
		for _, node := range slices.Backward(nodes) { // A host's owner comes last.
			c.hosts[access.HostLabel(node.GetName())] = plan.HasCondition(node, "Ready")
		}
	}
	ready, exists = c.hosts[host]
	return exists, ready
}

// Taken implements plan.Cluster.
func (c *cluster) Taken(claim registry.Claim) bool {
	if c.claims[claim.Table] == nil {
		c.claims[claim.Table] = sets.New(slices.Collect(c.objects.Claimed(claim.Table))...)
	}
	return c.claims[claim.Table].Has(claim.Value)
}

// Later implements plan.Cluster.
func (c *cluster) Later(q plan.Query) iter.Seq2[plan.Change, error] {
	r := &historyv1.ListChangesRequest{Namespace: q.Namespace, Resource: c.resources[q.Kind], Name: q.Name,
		AfterId: c.id, BeforeId: q.BeforeID, IncludeControllers: !q.People}
	if q.Kind == "Namespace" {
		r.Namespace = q.Name
	}
	if q.Deletions {
		r.Actions = []historyv1.Action{historyv1.Action_ACTION_DELETE}
	}
	if !q.Until.IsZero() {
		r.Until = timestamppb.New(q.Until)
	}
	return func(yield func(plan.Change, error) bool) {
		if c.history == nil {
			return
		}
		for change, err := range c.changes(r) {
			if err == nil && c.parts.Has(change.ID) {
				continue
			}
			if (q.IfAllowed && status.Code(err) == codes.PermissionDenied) || !yield(change, err) {
				return
			}
		}
	}
}

// changes returns the results of a query from all pages. Changes and their objects are ordered newest first.
func (c *cluster) changes(r *historyv1.ListChangesRequest) iter.Seq2[plan.Change, error] {
	r.WithObjects = true
	return func(yield func(plan.Change, error) bool) {
		for more := true; more; more = r.GetPageToken() != "" {
			page, err := c.history.ListChanges(c.ctx, r)
			if err != nil {
				yield(plan.Change{}, err)
				return
			}
			c.gap = c.gap || (r.GetAfterId() > 0 && slices.ContainsFunc(page.GetGaps(), func(g *historyv1.Gap) bool {
				return g.GetThroughRevision() > c.id && (!g.GetControllersOnly() || r.GetUntil() != nil)
			}))
			for _, recorded := range page.GetChanges() {
				if change, err := c.change(recorded); !yield(change, err) || err != nil {
					return
				}
			}
			r.PageToken = page.GetNextPageToken()
		}
	}
}

func (c *cluster) change(recorded *historyv1.Change) (out plan.Change, err error) {
	out = plan.Change{ID: recorded.GetId(), Time: recorded.GetTime().AsTime(), User: recorded.GetUser(),
		Client: recorded.GetClient(), Command: recorded.GetCommand(),
		GitSource: recorded.GetGit().GetSource(), GitCommit: recorded.GetGit().GetCommit()}
	for _, e := range slices.Backward(recorded.GetEntries()) {
		d := plan.Delta{SecretChanged: len(e.GetChangedKeys()) > 0}
		if d.Before, err = c.decode(e.GetBefore()); err != nil {
			return out, err
		}
		if d.After, err = c.decode(e.GetAfter()); err != nil {
			return out, err
		}
		if d.Before == nil && d.After == nil {
			continue // a controller's pod, or an erased past
		}
		if e.GetAction() == historyv1.Action_ACTION_DELETE && !e.GetGone() {
			d.After = d.Before.DeepCopy()
			d.After.SetDeletionTimestamp(&metav1.Time{Time: out.Time})
		}
		c.learn(e, d)
		out.Objects = append(out.Objects, d)
	}
	return out, nil
}

// learn records the resource of an object's kind, and of the kind that a CRD defines.
func (c *cluster) learn(e *historyv1.Entry, d plan.Delta) {
	c.resources[d.Key().Kind] = e.GetResource()
	for _, o := range []*plan.Object{d.Before, d.After} {
		if o != nil && e.GetResource() == crdResource {
			kind, _, _ := unstructured.NestedString(o.Object, "spec", "names", "kind") // validated by the server
			c.resources[kind+"."+schema.ParseGroupResource(e.GetName()).Group] = e.GetName()
		}
	}
}

func (c *cluster) decode(encoded []byte) (*plan.Object, error) {
	if len(encoded) == 0 {
		return nil, nil
	}
	c.unread -= len(encoded)
	if c.unread < 0 {
		return nil, status.Errorf(codes.ResourceExhausted, "planning the undo exceeds the limit of %d MiB of objects: undo single objects, or restore a backup", maxReadBytes>>20)
	}
	o := &plan.Object{}
	if err := o.UnmarshalJSON(encoded); err != nil {
		return nil, fmt.Errorf("decode an object for the undo: %w", err)
	}
	return o, nil
}

// notes returns what the history itself lacks for a change.
func (c *cluster) notes(change plan.Change) (notes []plan.Note) {
	if c.gap {
		notes = append(notes, plan.Note{Missing: true, Message: "The history has a gap after this change. Deletions and changes during the gap are not considered."})
	}
	for _, d := range change.Objects {
		if key := d.Key(); d.Deletes() && key.Kind == "Namespace" {
			notes = append(notes, plan.Note{Key: key, Message: "Leases, and Endpoints or EndpointSlices that you wrote yourself, are not recorded or restored."})
		}
	}
	return notes
}
