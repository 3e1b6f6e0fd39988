package diagnosis

import (
	"iter"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/uptime"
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
	// Prefixed returns the last few objects whose names have a prefix and an accepted suffix, by name. It does not check permissions.
	Prefixed(resource, namespace, prefix string, accept func(suffix string) bool) []metav1.Object
	// May reports whether the caller has a permission. The resource may have a subresource, as in "pods/log".
	May(verb, resource, namespace, name string) bool
	// Admin reports whether the caller may use the commands that are reserved for administrators.
	Admin() bool
	// Others returns the problems that other features have found. It does not check permissions.
	Others() []*viewv1.Problem
	// Dismissed returns the notices that users have dismissed.
	Dismissed() map[Dismissal]bool
	// Drift yields the applications whose objects in a namespace, or in all, differ from their records. It covers only the
	// records and objects that the caller may list.
	Drift(namespace string) iter.Seq[Drift]
	// Uptime returns the recent outages and restarts that this server has seen. It does not check permissions.
	Uptime() uptime.Summary
	Evidence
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
	// Node is the node of a pod, and Created is in Unix seconds.
	Node    string
	Created int64
	// Restarted is when a restarted container of a pod last exited, in Unix seconds.
	Restarted int64
	// MayHaveCompleted is the result of composerole.MayHaveCompleted for a pod.
	MayHaveCompleted bool
	// HidesVolume is true if imagevolume.Hiding finds a path in a pod that has not ended.
	HidesVolume bool
	// Level is the nodefeatures.Level of a Node.
	Level uint32
}

// kind is a kind with its resource.
type kind struct{ name, resource string }

// The kinds that the rules read or refer to.
var (
	apiServices     = kind{"APIService", "apiservices.apiregistration.k8s.io"}
	argoRollouts    = kind{"Rollout", "rollouts.argoproj.io"}
	autoscalers     = kind{"HorizontalPodAutoscaler", "horizontalpodautoscalers.autoscaling"}
	certificates    = kind{"Certificate", "certificates.cert-manager.io"}
	claims          = kind{"PersistentVolumeClaim", "persistentvolumeclaims"}
	configMaps      = kind{"ConfigMap", "configmaps"}
	cronJobs        = kind{"CronJob", "cronjobs.batch"}
	daemonSets      = kind{"DaemonSet", "daemonsets.apps"}
	deployments     = kind{"Deployment", "deployments.apps"}
	gateways        = kind{"Gateway", "gateways.gateway.networking.k8s.io"}
	httpRoutes      = kind{"HTTPRoute", "httproutes.gateway.networking.k8s.io"}
	ingresses       = kind{"Ingress", "ingresses.networking.k8s.io"}
	jobs            = kind{"Job", "jobs.batch"}
	namespaces      = kind{"Namespace", "namespaces"}
	networkPolicies = kind{"NetworkPolicy", "networkpolicies.networking.k8s.io"}
	replicaSets     = kind{"ReplicaSet", "replicasets.apps"}
	quotas          = kind{"ResourceQuota", "resourcequotas"}
	serviceAccounts = kind{"ServiceAccount", "serviceaccounts"}
	nodes           = kind{"Node", "nodes"}
	pods            = kind{"Pod", "pods"}
	secrets         = kind{"Secret", "secrets"}
	services        = kind{"Service", "services"}
	statefulSets    = kind{"StatefulSet", "statefulsets.apps"}
	storageClasses  = kind{"StorageClass", "storageclasses.storage.k8s.io"}
	volumes         = kind{"PersistentVolume", "persistentvolumes"}
)

// Resources returns the resources that Find passes to Source.Items.
func Resources() (names []string) {
	for _, k := range []kind{apiServices, autoscalers, certificates, claims, cronJobs, daemonSets, deployments, gateways,
		httpRoutes, ingresses, jobs, namespaces, networkPolicies, nodes, pods, services, statefulSets, volumes} {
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

// in refers to all objects of a kind in a namespace.
func (k kind) in(namespace string) ref { return ref{kind: k, namespace: namespace} }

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

// lookUp is get for an object of any kind.
func lookUp(s *scan, r ref) metav1.Object {
	if !s.source.MayList(r.kind.resource, r.namespace) {
		return nil
	}
	return s.source.Get(r.kind.resource, r.namespace, r.name)
}

// prefixed returns the objects whose names have a prefix, if the caller may list them.
func prefixed[T any](s *scan, resource, namespace, prefix string) []*T {
	return prefixedIf[T](s, resource, namespace, prefix, func(string) bool { return true })
}

// generated returns the objects whose names are an owner's name, a dash and one word. The objects
// of an owner "sync-users" therefore do not displace those of "sync".
func generated[T any](s *scan, resource, namespace, owner string) []*T {
	return prefixedIf[T](s, resource, namespace, owner+"-", func(suffix string) bool { return !strings.Contains(suffix, "-") })
}

func prefixedIf[T any](s *scan, resource, namespace, prefix string, accept func(suffix string) bool) (out []*T) {
	if !s.source.MayList(resource, namespace) {
		return nil
	}
	for _, obj := range s.source.Prefixed(resource, namespace, prefix, accept) {
		if typed := as[T](obj); typed != nil {
			out = append(out, typed)
		}
	}
	return out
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
