package view

import (
	"sync/atomic"
	"weak"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/component-helpers/resource"

	"github.com/musterhq/muster/internal/model/composerole"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/text/clip"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/project"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// maxText limits cells, status words and filters, in bytes.
const maxText = 256

// item summarizes one revision of an object. All callers share it, and must not modify it.
type item struct {
	entry            *state.Entry
	health           viewv1.Health
	finished         bool  // a pod that no longer uses its node's resources
	stopped          bool  // a pod that has completed, and remains a ready replica
	mayHaveCompleted bool  // a pod for which composerole.MayHaveCompleted is true
	hidesVolume      bool  // a running pod whose image's VOLUME hides a part of a volume
	publishes        bool  // a Service of the type NodePort or LoadBalancer
	milliCPU, bytes  int64 // a pod's requests
	node             string
	created          int64  // Unix seconds
	restarted        int64  // when a pod's container last terminated before a restart, in Unix seconds, or 0
	level            uint32 // a Node's feature level

	kind            *registry.Kind
	namespace, name string
	status          string
	labels          labels.Set
	// ownerKind and ownerName identify the object's controller, if it has one.
	ownerKind, ownerName string
	// marks is nil for pods, and for objects outside projects.
	marks *project.Marks

	// These are computed on first use.
	decoded     atomic.Pointer[registry.Object]
	recent      atomic.Pointer[weak.Pointer[registry.Object]]
	parsed      atomic.Pointer[any]
	selectable  atomic.Pointer[fields.Set]
	fingerprint atomic.Pointer[string]
	digests     [2]atomic.Pointer[digest] // by layout.slot
}

func newItem(kind *registry.Kind, e *state.Entry) *item {
	it := &item{entry: e, kind: kind, namespace: e.Key.Namespace, name: e.Key.Name}
	obj := it.outline()
	it.health, it.status = health.Of(obj)
	it.status = clipped(it.status)
	it.created = obj.GetCreationTimestamp().Unix()
	it.labels = obj.GetLabels()
	if owner := metav1.GetControllerOfNoCopy(obj); owner != nil {
		it.ownerKind, it.ownerName = owner.Kind, owner.Name
	}
	if e.Key.Resource != "pods" {
		it.marks = project.MarksOf(obj)
	}
	if service, ok := obj.(*corev1.Service); ok {
		it.publishes = service.Spec.Type == corev1.ServiceTypeNodePort || service.Spec.Type == corev1.ServiceTypeLoadBalancer
	}
	if node, ok := obj.(*corev1.Node); ok {
		it.level = nodefeatures.Level(node)
	}
	if pod, ok := obj.(*corev1.Pod); ok {
		requests := requestsOf(pod)
		it.node, it.milliCPU, it.bytes = pod.Spec.NodeName, requests.Cpu().MilliValue(), requests.Memory().Value()
		it.finished = podstate.Terminal(pod)
		it.mayHaveCompleted = composerole.MayHaveCompleted(pod)
		if pod.Status.Phase == corev1.PodSucceeded && it.ownerKind != "Job" { // The outline has no annotations.
			it.stopped = podstate.KeptCompleted(it.decode().(*corev1.Pod))
		}
		if !it.finished && imagevolume.AnyTemporary(pod) { // The outline has no volumes.
			path, _ := imagevolume.Hiding(it.decode().(*corev1.Pod))
			it.hidesVolume = path != ""
		}
		for _, containers := range [][]corev1.ContainerStatus{pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses} {
			for i := range containers {
				if last := containers[i].LastTerminationState.Terminated; last != nil {
					it.restarted = max(it.restarted, last.FinishedAt.Unix())
				}
			}
		}
	}
	return it
}

// requestsOf returns a pod's requests. Most pods need no sum, which is expensive.
func requestsOf(pod *corev1.Pod) corev1.ResourceList {
	if spec := &pod.Spec; len(spec.Containers) == 1 && len(spec.InitContainers) == 0 && spec.Overhead == nil && spec.Resources == nil {
		return spec.Containers[0].Resources.Requests
	}
	return resource.PodRequests(pod, resource.PodResourcesOptions{})
}

// decode returns a new copy of the object. An object that cannot be decoded is shown by its name alone.
func (it *item) decode() registry.Object {
	obj, err := objects.DecodeEntry(it.kind, it.entry)
	if err != nil {
		obj = it.kind.New()
		obj.SetNamespace(it.namespace)
		obj.SetName(it.name)
	}
	return obj
}

// outline returns the object with at least the fields that its health and its cells depend on.
func (it *item) outline() registry.Object {
	switch it.entry.Key.Resource {
	case "pods":
		if pod, ok := outlinePod(it.entry); ok {
			return pod
		}
	case "customresourcedefinitions.apiextensions.k8s.io":
		if crd, ok := outlineCRD(it.entry); ok {
			return crd
		}
	}
	return it.decode()
}

// maxKept is the encoded size of the largest object that stays decoded as long as its item, in bytes.
const maxKept = 64 << 10

// object returns the object, which must not be modified. A large object stays decoded only until the next garbage collection.
func (it *item) object() registry.Object {
	if it.entry.Size() <= maxKept {
		return lazily(&it.decoded, it.decode)
	}
	if recent := it.recent.Load(); recent != nil {
		if obj := recent.Value(); obj != nil {
			return *obj
		}
	}
	obj := new(it.decode())
	it.recent.Store(new(weak.Make(obj)))
	return *obj
}

// Has implements fields.Fields. Selectors are checked against the kind's fields when they are parsed.
func (it *item) Has(string) bool { return true }

// Get implements fields.Fields.
func (it *item) Get(field string) string {
	switch {
	case field == "metadata.name":
		return it.name
	case field == "metadata.namespace":
		return it.namespace
	case field == "spec.nodeName" && it.entry.Key.Resource == "pods":
		return it.node
	case it.kind.Fields == nil:
		return ""
	}
	return lazily(&it.selectable, func() fields.Set { return it.kind.Fields(it.decode()) })[field]
}

func (it *item) reference() *viewv1.Reference { return reference(it.kind, it.namespace, it.name) }

func reference(kind *registry.Kind, namespace, name string) *viewv1.Reference {
	return &viewv1.Reference{Resource: kind.GroupResource().String(), Kind: kind.GVK.Kind, Namespace: namespace, Name: name}
}

// lazily returns the value in p, which it computes if there is none. Concurrent callers may each compute it.
func lazily[T any](p *atomic.Pointer[T], compute func() T) T {
	if known := p.Load(); known != nil {
		return *known
	}
	value := compute()
	p.Store(&value)
	return value
}

// clipped limits a text that a response includes.
func clipped(text string) string { return clip.Ellipsis(text, maxText) }
