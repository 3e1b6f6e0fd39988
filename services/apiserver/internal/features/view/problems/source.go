package problems

import (
	"iter"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/internal/model/warning"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// Source is the cluster at one revision, as one caller sees it. Find calls it from one goroutine, and does not
// modify the objects. A resource is "plural" or "plural.group".
type Source interface {
	// MayList reports whether the caller may list a resource in a namespace, or cluster-wide if that is empty.
	MayList(resource, namespace string) bool
	// Items yields only the objects that the caller may list, ordered by namespace and name. An empty
	// namespace selects all namespaces.
	Items(resource, namespace string) iter.Seq[Item]
	// Get returns an object, or nil. It does not check permissions.
	Get(resource, namespace, name string) metav1.Object
	// Prefixed returns the last few objects whose names have a prefix, by name. It does not check permissions.
	Prefixed(resource, namespace, prefix string) []metav1.Object
}

// Item is an object whose summary is much cheaper to read than the object itself.
type Item interface {
	Summary() Summary
	// Object returns the decoded object. A custom resource has the method Content() (map[string]any, error).
	Object() metav1.Object
}

// Summary is what the rules need to know of a healthy object.
type Summary struct {
	Namespace, Name string
	Health          viewv1.Health
	Labels          labels.Labels
	// OwnerKind and OwnerName identify the controller.
	OwnerKind, OwnerName string
	// Restarted is when a restarted container of a pod last exited, in Unix seconds.
	Restarted int64
	// Level is the nodefeatures.Level of a Node.
	Level uint32
}

// kind is a kind with its resource.
type kind struct{ name, resource string }

// The kinds that the rules read or refer to.
var (
	apiServices    = kind{"APIService", "apiservices.apiregistration.k8s.io"}
	autoscalers    = kind{"HorizontalPodAutoscaler", "horizontalpodautoscalers.autoscaling"}
	certificates   = kind{"Certificate", "certificates.cert-manager.io"}
	claims         = kind{"PersistentVolumeClaim", "persistentvolumeclaims"}
	configMaps     = kind{"ConfigMap", "configmaps"}
	cronJobs       = kind{"CronJob", "cronjobs.batch"}
	daemonSets     = kind{"DaemonSet", "daemonsets.apps"}
	deployments    = kind{"Deployment", "deployments.apps"}
	gateways       = kind{"Gateway", "gateways.gateway.networking.k8s.io"}
	httpRoutes     = kind{"HTTPRoute", "httproutes.gateway.networking.k8s.io"}
	ingresses      = kind{"Ingress", "ingresses.networking.k8s.io"}
	jobs           = kind{"Job", "jobs.batch"}
	namespaces     = kind{"Namespace", "namespaces"}
	nodes          = kind{"Node", "nodes"}
	pods           = kind{"Pod", "pods"}
	secrets        = kind{"Secret", "secrets"}
	services       = kind{"Service", "services"}
	statefulSets   = kind{"StatefulSet", "statefulsets.apps"}
	storageClasses = kind{"StorageClass", "storageclasses.storage.k8s.io"}
	volumes        = kind{"PersistentVolume", "persistentvolumes"}
)

// Resources returns the resources that Find passes to Source.Items.
func Resources() (names []string) {
	for _, k := range []kind{apiServices, autoscalers, certificates, claims, cronJobs, daemonSets, deployments, gateways,
		httpRoutes, ingresses, jobs, namespaces, nodes, pods, services, statefulSets, volumes} {
		names = append(names, k.resource)
	}
	return names
}

// ref identifies an object.
type ref struct {
	kind            kind
	namespace, name string
}

func (k kind) of(obj metav1.Object) ref { return ref{k, obj.GetNamespace(), obj.GetName()} }

// each yields the objects of a kind in a namespace, skipping those whose health is listed.
func each[T any](s *scan, k kind, namespace string, skip ...viewv1.Health) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for item := range s.source.Items(k.resource, namespace) {
			if len(skip) > 0 && slices.Contains(skip, item.Summary().Health) {
				continue
			}
			if obj := as[T](item.Object()); obj != nil && !yield(obj) {
				return
			}
		}
	}
}

// as converts an object to its Go type. It returns nil for a custom resource with another schema.
func as[T any](obj any) *T {
	if typed, ok := obj.(*T); ok {
		return typed
	}
	if custom, ok := obj.(interface {
		Content() (map[string]any, error)
	}); ok {
		typed := new(T)
		if content, err := custom.Content(); err == nil && runtime.DefaultUnstructuredConverter.FromUnstructured(content, typed) == nil {
			return typed
		}
	}
	return nil
}

// get returns an object if the caller may list it. missing is true if the caller may know that it does not exist.
func get[T any](s *scan, r ref) (obj *T, missing bool) {
	if !s.source.MayList(r.kind.resource, r.namespace) {
		return nil, false
	}
	found := s.source.Get(r.kind.resource, r.namespace, r.name)
	return as[T](found), found == nil
}

// prefixed returns the objects whose names have a prefix, if the caller may list them.
func prefixed[T any](s *scan, resource, namespace, prefix string) (out []*T) {
	if !s.source.MayList(resource, namespace) {
		return nil
	}
	for _, obj := range s.source.Prefixed(resource, namespace, prefix) {
		if typed := as[T](obj); typed != nil {
			out = append(out, typed)
		}
	}
	return out
}

// events returns the events of a namespaced object, oldest first. By convention, an event's name is its object's
// name, a dot and the time.
func (s *scan) events(k kind, obj metav1.Object) (out []*corev1.Event) {
	for _, e := range prefixed[corev1.Event](s, "events", obj.GetNamespace(), obj.GetName()+".") {
		if about := e.InvolvedObject; about.Kind == k.name && about.Name == obj.GetName() && (about.UID == "" || about.UID == obj.GetUID()) {
			out = append(out, e)
		}
	}
	return out
}

// warnings returns an object's active warnings, newest first. Reasons, if any, select among them.
func (s *scan) warnings(k kind, obj metav1.Object, reasons ...string) []*corev1.Event {
	return slices.DeleteFunc(warning.Active(s.events(k, obj), obj.GetUID()), func(e *corev1.Event) bool {
		return len(reasons) > 0 && !slices.Contains(reasons, e.Reason)
	})
}

// lastEvent returns an object's newest event with one of the reasons, or nil.
func (s *scan) lastEvent(k kind, obj metav1.Object, reasons ...string) (last *corev1.Event) {
	for _, e := range s.events(k, obj) {
		if slices.Contains(reasons, e.Reason) && (last == nil || !warning.Time(e).Before(warning.Time(last))) {
			last = e
		}
	}
	return last
}

// began returns when an event's condition began. A new leader repeats a warning in a new event, so the events
// with the same reason count back to the last one that reports a success.
func (s *scan) began(k kind, obj metav1.Object, e *corev1.Event) time.Time {
	var fixed time.Time
	if last := s.lastEvent(k, obj, warning.Resolved, "SuccessfulCreate"); last != nil {
		fixed = warning.Time(last)
	}
	first := earliest(e.FirstTimestamp.Time, e.EventTime.Time, warning.Time(e))
	for _, other := range s.events(k, obj) {
		if other.Reason == e.Reason && warning.Time(other).After(fixed) {
			first = earliest(first, other.FirstTimestamp.Time)
		}
	}
	return first
}

// modified returns when an object's spec or metadata last changed.
func modified(obj metav1.Object) time.Time {
	at := obj.GetCreationTimestamp().Time
	for _, m := range obj.GetManagedFields() {
		if m.Subresource == "" && m.Time != nil {
			at = latest(at, m.Time.Time)
		}
	}
	return at
}

// earliest returns the earliest time that is not zero.
func earliest(times ...time.Time) (first time.Time) {
	for _, t := range times {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	return first
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
