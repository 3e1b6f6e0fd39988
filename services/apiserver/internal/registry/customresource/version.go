package customresource

import (
	"fmt"
	"sync"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	structural "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/objectmeta"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"k8s.io/kube-openapi/pkg/validation/spec"

	"github.com/musterhq/muster/internal/bounded/celenv"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// version is one version of a CRD, with its schema.
type version struct {
	gvk    schema.GroupVersionKind
	source source
	// schema and checks are built when the first object is read or written, because most CRDs have no
	// objects.
	schema func() *structural.Structural
	checks func() (*checks, error)
	// defaults is the part of schema that has defaults, or nil.
	defaults func() *structural.Structural
	// preserves is true if unknown fields are preserved.
	preserves bool
	status    bool
	scale     *apiextensionsv1.CustomResourceSubresourceScale
}

// checks are the validators that are compiled from a schema.
type checks struct {
	schema *spec.Schema
	values validation.SchemaValidator
	status validation.SchemaValidator // nil if the schema has no status
	rules  *cel.Validator
}

func newVersion(def *apiextensionsv1.CustomResourceDefinition, v *apiextensionsv1.CustomResourceDefinitionVersion) (*version, error) {
	out := &version{
		gvk:       schema.GroupVersionKind{Group: def.Spec.Group, Version: v.Name, Kind: def.Spec.Names.Kind},
		preserves: def.Spec.PreserveUnknownFields,
	}
	if v.Subresources != nil {
		out.status, out.scale = v.Subresources.Status != nil, v.Subresources.Scale
	}
	var err error
	out.source, err = newSource(v.Schema)
	if err != nil {
		return nil, fmt.Errorf("read the schema of %s: %w", out.gvk, err)
	}
	out.schema = sync.OnceValue(func() *structural.Structural {
		schema, err := out.source.structural()
		if err != nil {
			panic(fmt.Sprintf("the schema of %s no longer parses: %v", out.gvk, err))
		}
		if !out.preserves {
			_ = defaulting.PruneDefaults(schema) // Validation rejects CRDs for which this fails.
		}
		return schema
	})
	out.defaults = sync.OnceValue(func() *structural.Structural { return onlyDefaults(out.schema()) })
	out.checks = sync.OnceValues(func() (*checks, error) {
		properties, err := out.source.properties()
		if err != nil {
			return nil, fmt.Errorf("read the schema of %s: %w", out.gvk, err)
		}
		values, compiled, err := validation.NewSchemaValidator(properties)
		if err != nil {
			return nil, fmt.Errorf("compile the schema of %s: %w", out.gvk, err)
		}
		celenv.Install()
		found := &checks{schema: compiled, values: values, rules: cel.NewValidator(out.schema(), true, celconfig.PerCallLimit)}
		if status, ok := properties.Properties["status"]; ok && out.status {
			if found.status, _, err = validation.NewSchemaValidator(&status); err != nil {
				return nil, fmt.Errorf("compile the schema of the status of %s: %w", out.gvk, err)
			}
		}
		return found, nil
	})
	return out, nil
}

func (v *version) newObject() registry.Object {
	return &Object{APIVersion: v.gvk.GroupVersion().String(), Kind: v.gvk.Kind, Fields: map[string]any{}, version: v}
}

// read extracts the metadata from a client's object, and prunes unknown fields. If strict is true, it returns
// their paths.
func (v *version) read(content map[string]any, into *metav1.ObjectMeta, strict bool) (unknown []string, err error) {
	meta, found, unknown, err := objectmeta.GetObjectMetaWithOptions(content, objectmeta.ObjectMetaOptions{ReturnUnknownFieldPaths: strict})
	if err != nil {
		return nil, err
	}
	if found {
		*into = *meta
	}
	if !v.preserves {
		unknown = append(unknown, pruning.PruneWithOptions(content, v.schema(), true, structural.UnknownFieldPathOptions{TrackUnknownFieldPaths: strict})...)
		defaulting.PruneNonNullableNullsWithoutDefaults(content, v.schema())
	}
	failed, more := objectmeta.CoerceWithOptions(nil, content, v.schema(), false, objectmeta.CoerceOptions{ReturnUnknownFieldPaths: strict})
	if failed != nil {
		return nil, failed
	}
	return append(unknown, more...), nil
}

// pruneAndDefault applies this schema to fields that were stored under an older one. Embedded metadata that
// is no longer valid is dropped.
func (v *version) pruneAndDefault(fields map[string]any) {
	if !v.preserves {
		pruning.Prune(fields, v.schema(), true)
		defaulting.PruneNonNullableNullsWithoutDefaults(fields, v.schema())
	}
	_ = objectmeta.Coerce(nil, fields, v.schema(), false, true) // It cannot fail when it drops invalid fields.
	v.applyDefaults(fields)
}
