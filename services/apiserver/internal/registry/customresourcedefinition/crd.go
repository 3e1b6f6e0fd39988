// Package customresourcedefinition defines the CustomResourceDefinition (CRD) kind.
package customresourcedefinition

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"k8s.io/apiextensions-apiserver/pkg/apihelpers"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/validation"
	structuralschema "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/bounded/celenv"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
)

// namesTable holds the claims on kind and resource names, each of which belongs to one CRD.
const namesTable = "_customnames"

// reservedGroups are Kubernetes' API groups, in which CRDs are not allowed. Groups such as apps are already
// invalid, because they have no dot.
var reservedGroups = []string{
	"admissionregistration.k8s.io", "apiextensions.k8s.io", "apiregistration.k8s.io", "authentication.k8s.io",
	"authorization.k8s.io", "certificates.k8s.io", "coordination.k8s.io", "discovery.k8s.io", "events.k8s.io",
	"flowcontrol.apiserver.k8s.io", "internal.apiserver.k8s.io", "networking.k8s.io", "node.k8s.io",
	"rbac.authorization.k8s.io", "resource.k8s.io", "scheduling.k8s.io", "storage.k8s.io", "storagemigration.k8s.io",
}

// CustomResourceDefinition defines the CRD kind. Custom resources are served as soon as their CRD is stored.
func CustomResourceDefinition() *registry.Kind {
	return registry.Define(apiextensionsv1.SchemeGroupVersion, &apiextensionsv1.CustomResourceDefinitionList{}, registry.Definition[*apiextensionsv1.CustomResourceDefinition]{
		ShortNames: []string{"crd", "crds"}, Categories: []string{"api-extensions"},
		Status: true, Generation: true, RequireResourceVersion: true,

		Default:             defaultDefinition,
		PrepareCreate:       establish,
		PrepareUpdate:       func(obj, _ *apiextensionsv1.CustomResourceDefinition) { establish(obj) },
		PrepareStatusUpdate: func(obj, _ *apiextensionsv1.CustomResourceDefinition) { establish(obj) },
		PrepareDelete:       terminate,

		Validate: validateGroup,
		ValidateCreate: func(obj *apiextensionsv1.CustomResourceDefinition) field.ErrorList {
			return validateInternal(obj, nil, func(now, _ *apiextensions.CustomResourceDefinition) field.ErrorList {
				return validation.ValidateCustomResourceDefinition(context.Background(), now)
			})
		},
		ValidateUpdate: func(obj, old *apiextensionsv1.CustomResourceDefinition) field.ErrorList {
			return validateInternal(obj, old, func(now, before *apiextensions.CustomResourceDefinition) field.ErrorList {
				return validation.ValidateCustomResourceDefinitionUpdate(context.Background(), now, before)
			})
		},
		ValidateStatusUpdate: func(obj, old *apiextensionsv1.CustomResourceDefinition) field.ErrorList {
			return validateInternal(obj, old, func(now, before *apiextensions.CustomResourceDefinition) field.ErrorList {
				return validation.ValidateUpdateCustomResourceDefinitionStatus(context.Background(), now, before)
			})
		},

		Claims: claims,
		ClaimTaken: func(obj *apiextensionsv1.CustomResourceDefinition, c registry.Claim, holder string) error {
			_, name, _ := strings.Cut(c.Value, "/")
			return field.Invalid(field.NewPath("spec", "names"), name, "is already in use in this group by CustomResourceDefinition "+strings.TrimPrefix(holder, "/"))
		},

		Columns: []registry.Column{
			registry.ColumnOf("Created At", "date", metav1.ObjectMeta{}.SwaggerDoc()["creationTimestamp"], func(obj *apiextensionsv1.CustomResourceDefinition) any {
				return obj.CreationTimestamp.UTC().Format(time.RFC3339)
			}),
		},
	})
}

func defaultDefinition(obj *apiextensionsv1.CustomResourceDefinition) {
	apiextensionsv1.SetObjectDefaults_CustomResourceDefinition(obj)
	for _, v := range obj.Spec.Versions {
		if v.Schema != nil {
			customresource.NormalizeSchema(v.Schema.OpenAPIV3Schema)
		}
	}
}

// validateGroup rejects CRDs in reserved groups.
func validateGroup(obj *apiextensionsv1.CustomResourceDefinition) field.ErrorList {
	if slices.Contains(reservedGroups, obj.Spec.Group) {
		return field.ErrorList{field.Forbidden(field.NewPath("spec", "group"), "is reserved for built-in Kubernetes APIs")}
	}
	return nil
}

// validateInternal converts CRDs to the internal type and runs Kubernetes' validation on them.
func validateInternal(obj, old *apiextensionsv1.CustomResourceDefinition, validate func(now, before *apiextensions.CustomResourceDefinition) field.ErrorList) field.ErrorList {
	now, before, err := toInternal(obj, old)
	if err != nil {
		return field.ErrorList{field.Invalid(field.NewPath("spec"), nil, fmt.Sprintf("conversion to the internal type failed: %v", err))}
	}
	spec := &now.Spec
	// A stored CRD that exceeds a limit can still be changed and deleted.
	if errs := checkLimits(spec); errs != nil && (old == nil || checkLimits(&before.Spec) == nil) {
		return errs
	}
	celenv.Install()
	errs := requireSchema(&spec.SelectableFields, spec.Validation, field.NewPath("spec"))
	for i := range spec.Versions {
		v := &spec.Versions[i]
		schema := cmp.Or(v.Schema, spec.Validation)
		errs = append(errs, requireSchema(&v.SelectableFields, schema, field.NewPath("spec", "versions").Index(i))...)
	}
	return append(errs, validate(now, before)...)
}

// toInternal converts a CRD and its stored version, which may be nil. A decoded schema takes 25 times its size, so the
// results share memory with the arguments, and with each other if the spec has not changed. Validation modifies no schema.
func toInternal(obj, old *apiextensionsv1.CustomResourceDefinition) (now, before *apiextensions.CustomResourceDefinition, err error) {
	now, err = convert(obj)
	if err != nil || old == nil {
		return now, nil, err
	}
	if !reflect.DeepEqual(&obj.Spec, &old.Spec) {
		before, err = convert(old)
		return now, before, err
	}
	before, err = convert(&apiextensionsv1.CustomResourceDefinition{ObjectMeta: old.ObjectMeta, Status: old.Status})
	before.Spec = now.Spec
	before.Spec.Versions = slices.Clone(now.Spec.Versions) // requireSchema modifies the versions of now.
	return now, before, err
}

func convert(def *apiextensionsv1.CustomResourceDefinition) (*apiextensions.CustomResourceDefinition, error) {
	out := &apiextensions.CustomResourceDefinition{}
	err := apiextensionsv1.Convert_v1_CustomResourceDefinition_To_apiextensions_CustomResourceDefinition(def, out, nil)
	return out, err
}

// requireSchema rejects and clears selectable fields without a structural schema, on which
// Kubernetes' validation would panic.
func requireSchema(fields *[]apiextensions.SelectableField, schema *apiextensions.CustomResourceValidation, path *field.Path) field.ErrorList {
	if len(*fields) == 0 || schema == nil {
		return nil
	}
	if s, err := structuralschema.NewStructural(schema.OpenAPIV3Schema); s != nil && err == nil {
		return nil
	}
	*fields = nil
	return field.ErrorList{field.Forbidden(path.Child("selectableFields"), "requires a structural schema")}
}

// establish marks a CRD as established. A CRD with conflicting names is never stored.
func establish(obj *apiextensionsv1.CustomResourceDefinition) {
	obj.Status.AcceptedNames = *obj.Spec.Names.DeepCopy()
	for _, v := range obj.Spec.Versions {
		if v.Storage && !slices.Contains(obj.Status.StoredVersions, v.Name) {
			obj.Status.StoredVersions = append(obj.Status.StoredVersions, v.Name)
		}
	}
	setCondition(obj, apiextensionsv1.NamesAccepted, "NoConflicts", "no conflicts found")
	setCondition(obj, apiextensionsv1.Established, "InitialNamesAccepted", "the initial names have been accepted")
}

// terminate adds the finalizer that keeps a CRD until its objects are deleted.
func terminate(obj *apiextensionsv1.CustomResourceDefinition) {
	f := apiextensionsv1.CustomResourceCleanupFinalizer
	if !apihelpers.IsCRDConditionTrue(obj, apiextensionsv1.Terminating) && !slices.Contains(obj.Finalizers, f) {
		obj.Finalizers = append(obj.Finalizers, f)
	}
	setCondition(obj, apiextensionsv1.Terminating, "InstanceDeletionPending", "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon")
}

// setCondition sets a condition to True, unless it already is.
func setCondition(obj *apiextensionsv1.CustomResourceDefinition, t apiextensionsv1.CustomResourceDefinitionConditionType, reason, message string) {
	if apihelpers.IsCRDConditionTrue(obj, t) {
		return
	}
	of := func(c apiextensionsv1.CustomResourceDefinitionCondition) bool { return c.Type == t }
	obj.Status.Conditions = append(slices.DeleteFunc(slices.Clone(obj.Status.Conditions), of), apiextensionsv1.CustomResourceDefinitionCondition{
		Type: t, Status: apiextensionsv1.ConditionTrue, LastTransitionTime: metav1.Now().Rfc3339Copy(), Reason: reason, Message: message,
	})
}

// claims returns the CRD's kind names and resource names, which cannot conflict with each other.
func claims(obj *apiextensionsv1.CustomResourceDefinition) []registry.Claim {
	n := obj.Spec.Names
	all := []string{"kinds/" + n.Kind, "kinds/" + n.ListKind}
	for _, name := range append([]string{n.Plural, n.Singular}, n.ShortNames...) {
		all = append(all, "resources/"+name)
	}
	slices.Sort(all)
	var out []registry.Claim
	for _, name := range slices.Compact(all) {
		out = append(out, registry.Claim{Table: namesTable, Value: obj.Spec.Group + "/" + name})
	}
	return out
}
