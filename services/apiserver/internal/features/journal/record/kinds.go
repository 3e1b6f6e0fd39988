package record

import (
	"reflect"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Resources that the journal treats specially.
const (
	// Events is the resource of Events in both API groups.
	Events = "events"
	// Namespaces is the resource of Namespaces, whose records are stored with those of their content.
	Namespaces  = "namespaces"
	pods        = "pods"
	secrets     = "secrets"
	definitions = "customresourcedefinitions.apiextensions.k8s.io"
)

// maxCached limits each of the recorder's caches.
const maxCached = 4096

// ignored reports whether a resource is never recorded: an internal table, a request for credentials, or one
// that is rewritten constantly and derived from others.
func ignored(resource string) bool {
	switch resource {
	case "certificatesigningrequests.certificates.k8s.io", "podcertificaterequests.certificates.k8s.io":
		return true
	case "leases.coordination.k8s.io", "endpoints", "endpointslices.discovery.k8s.io", "ipaddresses.networking.k8s.io",
		"resourceslices.resource.k8s.io", "csistoragecapacities.storage.k8s.io":
		return true
	}
	return strings.HasPrefix(resource, "_")
}

// kind is what the recorder knows of a resource.
type kind struct {
	name   string
	custom bool
	status protowire.Number // 0 without a status
}

// kindOf returns the kind of a resource, as it was at a revision.
func (r *Recorder) kindOf(resource string, revision uint64) kind {
	k, ok := r.kinds[resource]
	if ok {
		return k
	}
	if builtIn, ok := r.builtIn.ByStoreResource(resource); ok {
		k.name = builtIn.GVK.Kind
		// As in `protobuf:"bytes,3,opt,name=status"`.
		status, _ := reflect.TypeOf(builtIn.New()).Elem().FieldByName("Status")
		if options := strings.Split(status.Tag.Get("protobuf"), ","); len(options) > 1 {
			number, _ := strconv.Atoi(options[1])
			k.status = protowire.Number(number)
		}
	} else {
		k = kind{name: r.customKind(resource, revision), custom: true}
	}
	if len(r.kinds) == maxCached {
		clear(r.kinds)
	}
	r.kinds[resource] = k
	return k
}

// customKind returns the kind of a custom resource, whose CRD may have been deleted since the revision.
func (r *Recorder) customKind(resource string, revision uint64) string {
	view := r.store.View()
	if e, ok := view.Get(state.Key{Resource: definitions, Name: resource}); !ok || e.CreateRevision > revision {
		if past, err := r.store.ViewAt(revision - 1); err == nil {
			view = past
		}
	}
	return KindOf(resource, r.builtIn, view)
}

// KindOf returns the kind of a built-in resource, or of a custom resource in a view, or else "".
func KindOf(resource string, builtIn *registry.Table, view state.View) string {
	const specField, namesField, kindField = 2, 3, 4
	if k, ok := builtIn.ByStoreResource(resource); ok {
		return k.GVK.Kind
	}
	if definition, ok := view.Get(state.Key{Resource: definitions, Name: resource}); ok {
		return string(find(definition.Value(), specField, namesField, kindField))
	}
	return ""
}

// workload is an object's top controller.
type workload struct{ kind, name string }

// chained returns the resource of a kind whose objects usually have a controller, or "".
func chained(kind string) string {
	switch kind {
	case "Pod":
		return pods
	case "ReplicaSet":
		return "replicasets.apps"
	case "Job":
		return "jobs.batch"
	}
	return ""
}

// maxChain limits the search for a top controller, because owner references can form a cycle.
const maxChain = 3

// workloadOf returns the top controller of an object, or the object itself. The cache outlives deleted
// controllers, whose dependents are deleted after them.
func (r *Recorder) workloadOf(namespace string, of reference, depth int) workload {
	if w, ok := r.workloads[namespace+"/"+string(of.uid)]; ok && len(of.uid) > 0 {
		return w
	}
	w := workload{string(of.kind), string(of.name)}
	resource := chained(w.kind)
	if resource == "" || depth == maxChain {
		return w
	}
	entry, ok := r.store.View().Get(state.Key{Resource: resource, Namespace: namespace, Name: w.name})
	if !ok {
		return w
	}
	var o object
	o.parse(entry.Value())
	if o.controlled() {
		w = r.workloadOf(namespace, o.controller, depth+1)
	}
	r.remember(namespace, o.uid, w)
	return w
}

// remember caches an object's workload. The key has the namespace, because users can refer to any UID.
func (r *Recorder) remember(namespace string, uid []byte, w workload) {
	if len(r.workloads) == maxCached {
		clear(r.workloads)
	}
	r.workloads[namespace+"/"+string(uid)] = w
}
