// Package registry defines Kind, which holds the names, defaulting, validation, table columns and
// subresources of an API resource. Its subpackages define the kinds, and catalog lists them. Nothing else in
// the server switches on kinds.
package registry

import (
	"reflect"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kube-openapi/pkg/validation/spec"

	"github.com/musterhq/muster/internal/security/access"
)

// Object is a Kubernetes API object, such as a type from k8s.io/api.
type Object interface {
	runtime.Object
	metav1.Object
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// Unstructured is an object without a dedicated Go type, that is, a custom resource.
type Unstructured interface {
	Object
	// Empty returns an empty object of the same kind.
	Empty() Object
	// Content returns the object as a JSON map, whose values are shared with the object.
	Content() (map[string]any, error)
	// SetContent sets the object from a JSON map, and takes ownership of the map. If strict is true, it
	// returns an error for each unknown field.
	SetContent(content map[string]any, strict bool) ([]error, error)
}

// Empty returns an empty object of the same kind as obj.
func Empty(obj Object) Object {
	if u, ok := obj.(Unstructured); ok {
		return u.Empty()
	}
	return reflect.New(reflect.TypeOf(obj).Elem()).Interface().(Object)
}

// Kind describes an API resource. Except for Conversion.Convert, its functions do no I/O. They never retain
// their arguments, and may be called from any goroutine. A nil function does nothing.
type Kind struct {
	GVK        schema.GroupVersionKind
	Resource   string // plural, lower case: "deployments"
	Singular   string
	ShortNames []string
	Categories []string
	// ListKind is the kind of a list of the objects. It defaults to the kind followed by "List".
	ListKind   string
	Namespaced bool
	// Verbs are the supported verbs, a subset of AllVerbs.
	Verbs []string

	// Stored is set if the objects are stored as another kind. Such a kind has only Default and what clients
	// see (columns, warnings, fields); everything else comes from the stored kind.
	Stored *Version

	// Conversion is set if objects must be converted to this version, and Stored does not do that.
	Conversion *Conversion

	// DefinedBy is the name of the kind's CRD, or "" for a built-in kind.
	DefinedBy string
	// Unserved marks a storage version that is not served.
	Unserved bool
	// Schema returns the OpenAPI v3 schema of a custom resource, or the v2 schema if old is true. It is nil
	// for built-in kinds. A nil result means that any field is allowed, which v2 cannot express.
	Schema func(old bool) (name string, s *spec.Schema)
	// Versions are all versions of the kind's CRD, including those that are not served.
	Versions []*Kind
	// DefinitionID identifies the CRD's content. Kinds with the same ID are identical on all servers.
	DefinitionID string
	// Since is the revision of the CRD. Objects stored after it need no pruning or defaulting, so AppendJSON
	// writes them unchanged.
	Since      uint64
	AppendJSON func(to, stored []byte, gvk schema.GroupVersionKind, resourceVersion string) ([]byte, error)

	// Deprecated is a warning that is sent to every client of the kind, or "".
	Deprecated string

	// Type is the Kubernetes protobuf message name: "k8s.io.api.apps.v1.Deployment".
	Type string
	// New returns an empty object.
	New func() Object
	// NewList returns an empty list ("DeploymentList"). It is nil for kinds that are not stored.
	NewList func() runtime.Object

	// Computed builds all objects of a read-only kind that is not stored.
	Computed func(read Read, now time.Time) []Object
	// ResourceMetrics marks the kinds of metrics.k8s.io, whose objects are fetched from the nodes when a
	// client reads them. An aggregated API server may serve them instead.
	ResourceMetrics bool
	// AliasOf is set if creating an object invokes a subresource of another object with the same name.
	AliasOf *Action

	// Template returns the object's pod template, or nil.
	Template func(obj Object) *corev1.PodTemplateSpec
	// Companions returns the objects to create together with a new object, unless they exist.
	Companions func(obj Object) []Companion
	// Accounting is set if the objects track resource usage in their namespace.
	Accounting Accounting
	// Admission names the admission plugins that apply to the kind.
	Admission []string

	// Default sets Kubernetes' defaults for omitted fields.
	Default func(obj Object)
	// AfterApply removes defaults that conflict with a configuration after server-side apply. names reports
	// whether the configuration sets a field.
	AfterApply func(obj Object, names func(path ...string) bool)
	// PrepareCreate resets what a client may not set (status, generation).
	PrepareCreate func(obj Object, now time.Time)
	// SetRequester records the requesting user in a new object, or returns an API error. It runs after
	// PrepareCreate.
	SetRequester func(obj Object, user access.User) error
	// ExtraPermission returns an additional permission that the write requires, or nil. old is nil on create.
	ExtraPermission func(obj, old Object) *Permission
	// PrepareUpdate copies from old what a regular update may not change (status), and increments
	// metadata.generation if the spec changed.
	PrepareUpdate func(obj, old Object)
	// PrepareStatusUpdate copies from old everything that a status update may not change.
	PrepareStatusUpdate func(obj, old Object)

	// Validate checks a new object, after defaulting. Metadata (name, labels,
	// annotations, owner references) is checked by the caller with ValidateMeta.
	Validate func(obj Object) field.ErrorList
	// ValidateCreate checks the rules that apply only on create. Validate is called as well.
	ValidateCreate func(obj Object) field.ErrorList
	// ValidateLevel returns an error for each field of a valid object that needs a higher feature level than the
	// cluster's. The cluster may then have servers of the previous release, which would misread the field or reject
	// every update of the object.
	ValidateLevel func(obj Object, current uint32) field.ErrorList
	// ValidateUpdate checks a change, immutable fields included. Validate is
	// called as well.
	ValidateUpdate func(obj, old Object) field.ErrorList
	// ValidateStatusUpdate checks a change of the status.
	ValidateStatusUpdate func(obj, old Object) field.ErrorList
	// ValidateName checks metadata.name; nil is a DNS-1123 subdomain.
	ValidateName func(name string, prefix bool) []string

	// Warnings returns the warnings for an object that is accepted.
	Warnings func(obj Object) []string
	// CreateWarnings are returned on create, and for updates that introduce a new warning.
	CreateWarnings func(obj Object) []string
	// NeedsController means that an object has no effect until a controller or an agent acts on it.
	NeedsController bool

	// Fields returns the fields for field selectors, in addition to metadata.name and metadata.namespace.
	Fields func(obj Object) fields.Set
	// PlainFields lists the Fields that are plain strings at their path ("status.phase"). Selecting on them
	// does not decode the object.
	PlainFields []string
	// Indexed lists the Fields that are indexed ("spec.nodeName"), so that a watch with such a selector does
	// not see other objects.
	Indexed []string
	// IndexedLabels lists the indexed labels. Each costs memory for every object that has it, so list only
	// labels that many watches use. A watch on such a label misses the removal of objects that were stored
	// before the label was listed.
	IndexedLabels []string

	// Expires returns when obj, written at now, expires. The store then removes it without a grace period.
	// The zero time means never. A kind with Claims must not expire, because its claims would not be
	// released.
	Expires func(obj Object, now time.Time) time.Time

	// Claims returns the cluster-wide values that the object holds (cluster IPs, node ports). They are
	// claimed in the transaction that stores the object, so no value is allocated twice.
	Claims func(obj Object) []Claim
	// Allocate chooses the values that the user did not request, and rejects requested values that are
	// unavailable. The chosen values appear in Claims. old is nil on create.
	Allocate func(obj, old Object, from AllocationSource) *field.Error
	// ClaimTaken returns a *field.Error or an API error for a claim that holder ("namespace/name" or
	// "/name"), another object of the kind, already has. It returns nil if the objects may share the value.
	ClaimTaken func(obj Object, c Claim, holder string) error
	// Mirror is set if the objects represent claims.
	Mirror *Mirror

	// GracePeriod returns the grace period of a deletion, in seconds. requested is nil if the client set
	// none. 0, or a nil function, deletes the object immediately.
	GracePeriod func(obj Object, requested *int64) int64
	// PrepareDelete changes a terminating object after its deletionTimestamp is set (a namespace's phase).
	PrepareDelete func(obj Object)
	// DeletionPending reports whether anything other than metadata.finalizers and the grace period delays a
	// deletion (a namespace's spec.finalizers). The update that makes it false removes the object.
	DeletionPending func(obj Object) bool
	// Undeletable returns why the named object may not be deleted, or "" if it may.
	Undeletable func(name string) string
	// CreateOnUpdate lets an update create an object that does not exist.
	CreateOnUpdate bool
	// RequireResourceVersion rejects updates without a resourceVersion.
	RequireResourceVersion bool
	// Finalizers lists finalizers that every new object gets.
	Finalizers []string
	// DefaultPropagation is the default propagationPolicy.
	DefaultPropagation metav1.DeletionPropagation
	// ReturnsDeleted makes a completed deletion respond with the object instead of a Status.
	ReturnsDeleted bool
	// DeleteWarning is returned for deletions without a propagationPolicy.
	DeleteWarning string

	// Columns of server-side tables, after Name.
	Columns []Column
	// NoNameColumn omits the leading Name column, because Columns includes it (events).
	NoNameColumn bool
	// StatusFromNodes means that nodes write the status from a cached copy of the object. That copy's
	// metadata may be stale, and is ignored.
	StatusFromNodes bool
	// ResetFields are the paths ("status", "status.conditions") that a write to the object
	// itself cannot change, so that its manager does not own them.
	ResetFields []string
	// Subresources the kind has, by name: "status", "scale", "binding", "log".
	Subresources []Subresource
}

// Companion is an object that is created together with another one.
type Companion struct {
	Object
	// Controller is the service account of the controller that creates the object in Kubernetes.
	Controller string
}

// Read returns an encoded stored object, or nil if it does not exist.
type Read func(resource, namespace, name string) []byte

// Action identifies a subresource that is invoked by a create, such as pods/binding.
type Action struct {
	Kind        *Kind
	Subresource string
}

// Claim is a value that only one object may hold.
type Claim struct {
	// Table is an internal resource: "_clusterips" or "_nodeports".
	Table string
	// Value within it: "10.96.0.10", "TCP/30080".
	Value string
}

// Column is a column of a server-side table.
type Column struct {
	Name        string
	Type        string // "string", "integer", "date"
	Format      string
	Description string
	Wide        bool // shown with -o wide only (priority 1)
	// Value of the cell: a string, an int64, a bool or nil.
	Value func(obj Object, now time.Time) any
}

// Subresource is a part of an object with a dedicated endpoint.
type Subresource struct {
	Name  string
	GVK   schema.GroupVersionKind // of the request and response; defaults to the kind's
	Verbs []string
	// Get builds the subresource's object from the main object ("scale").
	Get func(obj Object) (Object, error)
	// Missing returns an error if the subresource can be written but not read yet ("scale").
	Missing func(obj Object) error
	// Apply updates obj from the subresource's object ("scale", "binding"). The result is validated and
	// stored like an update, unless Direct is set.
	Apply func(obj Object, sub Object) error
	// ExtraPermission returns an additional permission that changing old to obj requires, or nil.
	ExtraPermission func(obj, old Object) *Permission
	// Deletes is set if creating the subresource deletes the object ("eviction").
	Deletes *Deletion
	// Direct means that Apply does all preparation and validation. PrepareUpdate and ValidateUpdate are
	// skipped, because they would reject or undo the change ("binding", "finalize").
	Direct bool
	// Stream marks a streaming subresource ("log", "exec"). Only the REST API serves it.
	Stream bool
	// PrepareCreate defaults the object of a subresource that stores nothing, and clears its status ("token").
	PrepareCreate func(sub Object)
	// PrepareUpdate and ValidateUpdate replace the kind's functions when the whole object is updated through
	// the subresource ("ephemeralcontainers").
	PrepareUpdate  func(obj, old Object)
	ValidateUpdate func(obj, old Object) field.ErrorList
	// Admission replaces Kind.Admission for writes to the subresource.
	Admission []string
	// ResetFields replaces Kind.ResetFields for writes to the subresource. If WrittenFields is set
	// ("spec.containers.*.resources"), all other fields are reset.
	ResetFields, WrittenFields []string
	// Older lists older API versions that are also accepted, with the same fields.
	Older []schema.GroupVersion
	// NewObject returns an empty subresource object; nil for "status" and "log".
	NewObject func() Object
	// Replicas is the path of the field that the scale subresource sets. It defaults to spec.replicas.
	Replicas []string
	// Columns of the subresource's server-side table, after Name. Without columns there is no table.
	Columns []Column
}

// Deletion is a deletion that depends on other objects, such as an eviction. The deletion and the changes to
// those objects are one transaction.
type Deletion struct {
	// Options returns the delete options. An API error rejects the request.
	Options func(action Object) (metav1.DeleteOptions, error)
	// Prepare updates the deleted object and related objects. An API error rejects the request.
	Prepare func(obj Object, others RelatedObjects, now time.Time) error
}

// RelatedObjects gives access to other objects within a transaction.
type RelatedObjects interface {
	// List returns the objects of a stored resource ("pods") in a namespace.
	List(resource, namespace string) ([]Object, error)
	// Store replaces an object. An unchanged object becomes a precondition of the transaction.
	Store(resource string, obj Object) error
}

// Permission is a permission that a user needs in addition to the request's verb and resource.
type Permission struct {
	Verb     string
	Resource schema.GroupResource
	// Names are resource names. The user needs the permission for one of them.
	Names []string
	// DeniedMessage is the error message for a user without the permission.
	DeniedMessage string
}

// GroupResource returns the resource with its group, as errors name it.
func (k *Kind) GroupResource() schema.GroupResource {
	return schema.GroupResource{Group: k.GVK.Group, Resource: k.Resource}
}

// StoreResource returns the resource's name in the store: "pods", "deployments.apps".
func (k *Kind) StoreResource() string {
	if k.Stored != nil {
		return k.Stored.Kind.StoreResource()
	}
	return k.GroupResource().String()
}
