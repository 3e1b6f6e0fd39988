package registry

import (
	"cmp"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/version"
)

// AllVerbs is the default for Verbs.
var AllVerbs = []string{"create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"}

// Definition describes a built-in kind. Its fields correspond to those of Kind, but its functions take the
// kind's Go type. Define turns it into a Kind.
type Definition[T Object] struct {
	// Resource defaults to the plural of the type's name.
	Resource   string
	ShortNames []string
	Categories []string
	Namespaced bool
	Verbs      []string

	// Status adds the status subresource. The status is cleared on create and ignored in other updates.
	Status bool
	// StatusResetFields are the paths that a status update cannot change (default: spec). ResetFields are the
	// paths that other updates cannot change (default: status).
	StatusResetFields, ResetFields []string
	// StatusFromNodes means that nodes write the status from a cached copy of the object.
	StatusFromNodes bool
	// StatusAtCreate keeps the status of a new object.
	StatusAtCreate bool
	// Generation increments metadata.generation whenever the spec changes.
	Generation bool
	// SpecChanged decides when to increment the generation, if that depends on more than the spec.
	SpecChanged func(obj, old T) bool

	Template func(obj T) *corev1.PodTemplateSpec
	// TemplatePath is the path of the pod template, if that is not spec.template.
	TemplatePath *field.Path
	Companions   func(obj T) []Companion
	Accounting   Accounting
	Admission    []string

	// These functions run after the common handling that the fields above select.
	Default             func(obj T)
	AfterApply          func(obj T, names func(path ...string) bool)
	PrepareCreate       func(obj T)
	PrepareUpdate       func(obj, old T)
	PrepareStatusUpdate func(obj, old T)

	SetRequester func(obj T, user access.User) error

	Validate             func(obj T) field.ErrorList
	ValidateCreate       func(obj T) field.ErrorList
	ValidateLevel        func(obj T, current uint32) field.ErrorList
	ValidateUpdate       func(obj, old T) field.ErrorList
	ValidateStatusUpdate func(obj, old T) field.ErrorList
	ValidateName         func(name string, prefix bool) []string
	// Ratcheted and RatchetedStatus hold the rules that a released version did not enforce.
	// An update may keep the violations that the stored object has.
	Ratcheted, RatchetedStatus func(obj T) field.ErrorList

	Warnings func(obj T) []string
	// NeedsController means that the objects have no effect until a controller or an agent acts on them.
	// Status implies it.
	NeedsController bool
	Fields          func(obj T) fields.Set

	PlainFields   []string
	Indexed       []string
	IndexedLabels []string

	Expires func(obj T, now time.Time) time.Time

	Claims     func(obj T) []Claim
	Allocate   func(obj, old T, from AllocationSource) *field.Error
	ClaimTaken func(obj T, c Claim, holder string) error
	Mirror     *Mirror

	GracePeriod            func(obj T, requested *int64) int64
	PrepareDelete          func(obj T)
	DeletionPending        func(obj T) bool
	Undeletable            func(name string) string
	RequireResourceVersion bool
	// CreateOnUpdate lets an update create an object that does not exist.
	CreateOnUpdate bool
	Finalizers     []string
	// DeleteWarning is returned for deletions without a propagationPolicy.
	DeleteWarning string
	// Propagation is the default propagationPolicy. Empty means Background.
	Propagation metav1.DeletionPropagation

	Columns      []Column
	NoNameColumn bool
	Subresources []Subresource
}

// Define builds the kind for type T. list is an empty list of T, or nil for a kind that is not stored.
func Define[T any, P interface {
	*T
	Object
}](gv schema.GroupVersion, list runtime.Object, d Definition[P]) *Kind {
	return define(gv, list, d, func() Object { return P(new(T)) })
}

// define does not depend on the struct type, so the compiler generates one copy for all kinds.
func define[P Object](gv schema.GroupVersion, list runtime.Object, d Definition[P], newObject func() Object) *Kind {
	t := reflect.TypeFor[P]().Elem()
	gvk := gv.WithKind(t.Name())
	plural, singular := meta.UnsafeGuessKindToResource(gvk)
	d.Resource = cmp.Or(d.Resource, plural.Resource)
	d.setDefaults(gvk)
	d.addTemplateRules()
	d.ratchet(gv.Group)
	s := strategy[P]{Definition: d, spec: fieldIndex(t, "Spec"), status: fieldIndex(t, "Status")}
	var newList func() runtime.Object
	if list != nil {
		newList = list.DeepCopyObject
	}
	return &Kind{
		GVK: gvk, Resource: d.Resource, Singular: singular.Resource, ShortNames: d.ShortNames,
		Categories: d.Categories, Namespaced: d.Namespaced, Verbs: d.Verbs,
		Deprecated: deprecation(gvk, newObject()),

		Type:    TypeName(t),
		New:     newObject,
		NewList: newList,

		Template: adaptResult(d.Template), Companions: adaptResult(d.Companions), Accounting: d.Accounting,
		Admission: d.Admission, StatusFromNodes: d.StatusFromNodes,

		Default:             adapt(d.Default),
		AfterApply:          adaptAfterApply(d.AfterApply),
		PrepareCreate:       s.prepareCreate,
		PrepareUpdate:       s.prepareUpdate,
		PrepareStatusUpdate: s.prepareStatusUpdate,
		SetRequester:        adaptWith(d.SetRequester),

		Validate:             adaptResult(d.Validate),
		ValidateCreate:       adaptResult(d.ValidateCreate),
		ValidateLevel:        adaptLevel(d.ValidateLevel),
		ValidateUpdate:       adaptCheck(d.ValidateUpdate),
		ValidateStatusUpdate: adaptCheck(d.ValidateStatusUpdate),
		ValidateName:         d.ValidateName,
		Warnings:             adaptResult(d.Warnings),
		NeedsController:      d.NeedsController || d.Status,

		Fields: adaptResult(d.Fields), PlainFields: d.PlainFields, Indexed: d.Indexed, IndexedLabels: d.IndexedLabels,
		Expires: adaptWith(d.Expires),

		Claims: adaptResult(d.Claims), Allocate: s.allocator(), ClaimTaken: adaptClaim(d.ClaimTaken), Mirror: d.Mirror,

		GracePeriod: adaptWith(d.GracePeriod), PrepareDelete: adapt(d.PrepareDelete),
		DeletionPending: adaptResult(d.DeletionPending), Undeletable: d.Undeletable, RequireResourceVersion: d.RequireResourceVersion, CreateOnUpdate: d.CreateOnUpdate,
		Finalizers: d.Finalizers, DefaultPropagation: d.Propagation, DeleteWarning: d.DeleteWarning,

		Columns: d.Columns, NoNameColumn: d.NoNameColumn,
		ResetFields: d.ResetFields, Subresources: d.Subresources,
	}
}

// setDefaults fills in the optional fields, and adds the status subresource.
func (d *Definition[T]) setDefaults(gvk schema.GroupVersionKind) {
	if d.Verbs == nil {
		d.Verbs = AllVerbs
	}
	d.Propagation = cmp.Or(d.Propagation, metav1.DeletePropagationBackground)
	if d.Columns == nil {
		d.Columns = []Column{Age()}
	}
	if d.Status {
		if d.ResetFields == nil {
			d.ResetFields = []string{"status"}
		}
		if d.StatusResetFields == nil {
			d.StatusResetFields = []string{"spec"}
		}
		status := Subresource{Name: "status", Verbs: []string{"get", "patch", "update"}, ResetFields: d.StatusResetFields}
		d.Subresources = append([]Subresource{status}, d.Subresources...)
	}
	for i := range d.Subresources {
		if sub := &d.Subresources[i]; sub.GVK.Empty() {
			sub.GVK = gvk
		}
	}
}

// TypeName returns the protobuf message name of a Go type, as Kubernetes' generators derive it.
func TypeName(t reflect.Type) string {
	return protoNames.Replace(t.PkgPath()) + "." + t.Name()
}

var protoNames = strings.NewReplacer("/", ".", "-", "_")

// deprecation returns Kubernetes' deprecation warning for a Go type, or "" if the type is not deprecated in
// the served version.
func deprecation(gvk schema.GroupVersionKind, obj any) string {
	d, ok := obj.(interface{ APILifecycleDeprecated() (major, minor int) })
	if !ok {
		return ""
	}
	named := func(k schema.GroupVersionKind) string { return k.GroupVersion().String() + " " + k.Kind }
	major, minor := d.APILifecycleDeprecated()
	if served, err := strconv.Atoi(version.KubernetesMinor); err != nil || major != 1 || minor > served {
		return ""
	}
	text := fmt.Sprintf("%s is deprecated in v%d.%d+", named(gvk), major, minor)
	if r, ok := obj.(interface {
		APILifecycleReplacement() schema.GroupVersionKind
	}); ok {
		text += "; use " + named(r.APILifecycleReplacement())
	}
	return text
}

// fieldIndex returns the index of a struct field, or -1.
func fieldIndex(t reflect.Type, name string) int {
	if f, ok := t.FieldByName(name); ok && len(f.Index) == 1 {
		return f.Index[0]
	}
	return -1
}

// CreateOnlyVerbs are the verbs of kinds that are not stored, such as reviews.
var CreateOnlyVerbs = []string{"create"}
