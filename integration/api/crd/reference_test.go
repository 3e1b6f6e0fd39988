package crd_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strings"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	structural "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel/model"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/listtype"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/objectmeta"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"k8s.io/apiserver/pkg/cel/common"
	kjson "sigs.k8s.io/json"
)

// reference does with the objects of one version what Kubernetes does. It is made of the packages
// that Kubernetes' own handler of custom resources consists of, in the order in which that calls
// them (apiextensions-apiserver: pkg/apiserver/customresource_handler.go, pkg/registry/customresource).
type reference struct {
	gvk            schema.GroupVersionKind
	schema         *structural.Structural
	values, status validation.SchemaValidator // status is nil without that subresource
	rules          *cel.Validator
	hasStatus      bool
	scale          *apiextensionsv1.CustomResourceSubresourceScale
}

func newReference(def *apiextensionsv1.CustomResourceDefinition, name string) (*reference, error) {
	for i := range def.Spec.Versions {
		v := &def.Spec.Versions[i]
		if v.Name != name {
			continue
		}
		out := &reference{gvk: schema.GroupVersionKind{Group: def.Spec.Group, Version: name, Kind: def.Spec.Names.Kind}}
		props, err := storedSchema(v.Schema.OpenAPIV3Schema.DeepCopy())
		if err != nil {
			return nil, err
		}
		s, err := structural.NewStructural(props)
		if err != nil {
			return nil, err
		}
		out.schema = s.DeepCopy()
		if err := defaulting.PruneDefaults(out.schema); err != nil {
			return nil, err
		}
		if out.values, _, err = validation.NewSchemaValidator(props); err != nil {
			return nil, err
		}
		if v.Subresources != nil {
			out.scale = v.Subresources.Scale
			out.hasStatus = v.Subresources.Status != nil
			if out.hasStatus {
				if of, ok := props.Properties["status"]; ok {
					if out.status, _, err = validation.NewSchemaValidator(&of); err != nil {
						return nil, err
					}
				}
			}
		}
		out.rules = cel.NewValidator(out.schema, true, celconfig.PerCallLimit)
		return out, nil
	}
	return nil, fmt.Errorf("there is no version %s", name)
}

// storedSchema returns a schema as the handler reads it from storage, where a default of 1e2 has become the integer 100.
func storedSchema(sent *apiextensionsv1.JSONSchemaProps) (*apiextensions.JSONSchemaProps, error) {
	var decoded, read apiextensions.JSONSchemaProps
	var stored apiextensionsv1.JSONSchemaProps
	if err := apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(sent, &decoded, nil); err != nil {
		return nil, err
	}
	if err := apiextensionsv1.Convert_apiextensions_JSONSchemaProps_To_v1_JSONSchemaProps(&decoded, &stored, nil); err != nil {
		return nil, err
	}
	err := apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(&stored, &read, nil)
	return &read, err
}

// coerce is the handler's unstructuredSchemaCoercer.
func (r *reference) coerce(obj content, drop, strict bool) (unknown []string, err error) {
	kind, apiVersion := obj["kind"], obj["apiVersion"]
	meta, found, unknown, err := objectmeta.GetObjectMetaWithOptions(obj, objectmeta.ObjectMetaOptions{DropMalformedFields: drop, ReturnUnknownFieldPaths: strict})
	if err != nil {
		return nil, err
	}
	unknown = append(unknown, pruning.PruneWithOptions(obj, r.schema, true, structural.UnknownFieldPathOptions{TrackUnknownFieldPaths: strict})...)
	defaulting.PruneNonNullableNullsWithoutDefaults(obj, r.schema)
	failed, more := objectmeta.CoerceWithOptions(nil, obj, r.schema, false, objectmeta.CoerceOptions{DropInvalidFields: drop, ReturnUnknownFieldPaths: strict})
	if failed != nil {
		return nil, failed
	}
	obj["kind"], obj["apiVersion"] = kind, apiVersion
	if found {
		err = objectmeta.SetObjectMeta(obj, meta)
	}
	return append(unknown, more...), err
}

// decode reads a request. The errors of strict validation are apart.
func (r *reference) decode(body []byte) (obj content, strict []string, err error) {
	obj = content{}
	found, err := kjson.UnmarshalStrict(body, &obj)
	if err != nil {
		return nil, nil, err
	}
	for _, one := range found {
		strict = append(strict, one.Error())
	}
	unknown, err := r.coerce(obj, false, true)
	if err != nil {
		return nil, nil, err
	}
	for _, path := range unknown {
		strict = append(strict, fmt.Sprintf("unknown field %q", path))
	}
	defaulting.Default(obj, r.schema)
	return obj, strict, nil
}

// store encodes an object, and read is what comes back of that.
func (r *reference) store(obj content) []byte {
	data, err := json.Marshal(obj)
	if err != nil {
		panic(err)
	}
	return data
}

func (r *reference) read(stored []byte) (content, error) {
	obj := content{}
	if err := kjson.UnmarshalCaseSensitivePreserveInts(stored, &obj); err != nil {
		return nil, err
	}
	if _, err := r.coerce(obj, true, false); err != nil {
		return nil, err
	}
	defaulting.Default(obj, r.schema)
	return obj, nil
}

// take makes an object of another version one of this.
func (r *reference) take(obj content) error {
	obj["apiVersion"] = r.gvk.GroupVersion().String()
	_, err := r.coerce(obj, false, false)
	defaulting.Default(obj, r.schema)
	return err
}

func (r *reference) create(obj content) (stored []byte, errs field.ErrorList) {
	if r.hasStatus {
		delete(obj, "status")
	}
	setGeneration(obj, 1)
	errs = validation.ValidateCustomResource(nil, obj, r.values)
	errs = append(errs, r.validateScale(obj, true)...)
	errs = append(errs, objectmeta.Validate(context.Background(), nil, obj, r.schema, false)...)
	errs = append(errs, listtype.ValidateListSetsAndMaps(nil, r.schema, obj)...)
	errs = append(errs, r.obey(errs, obj, nil)...)
	return r.store(obj), errs
}

func (r *reference) update(obj, old content) (stored []byte, errs field.ErrorList) {
	generation, _, _ := unstructured.NestedInt64(old, "metadata", "generation")
	if r.hasStatus {
		move(obj, old, "status")
	}
	if !equality.Semantic.DeepEqual(withoutMetadata(obj), withoutMetadata(old)) {
		generation++
	}
	setGeneration(obj, generation)
	related := common.NewCorrelatedObject(obj, old, &model.Structural{Structural: r.schema})
	errs = validation.ValidateCustomResourceUpdate(nil, obj, old, r.values, validation.WithRatcheting(related))
	errs = append(errs, r.validateScale(obj, true)...)
	errs = append(errs, objectmeta.Validate(context.Background(), nil, obj, r.schema, false)...)
	if len(listtype.ValidateListSetsAndMaps(nil, r.schema, old)) == 0 {
		errs = append(errs, listtype.ValidateListSetsAndMaps(nil, r.schema, obj)...)
	}
	errs = append(errs, r.obey(errs, obj, old, cel.WithRatcheting(related))...)
	return r.store(obj), errs
}

func (r *reference) updateStatus(sent, old content) (stored []byte, errs field.ErrorList) {
	obj := (&unstructured.Unstructured{Object: old}).DeepCopy().Object
	move(obj, sent, "status")
	related := common.NewCorrelatedObject(obj, old, &model.Structural{Structural: r.schema})
	if status, ok := obj["status"]; ok {
		errs = validation.ValidateCustomResourceUpdate(field.NewPath("status"), status, old["status"], r.status, validation.WithRatcheting(related.Key("status")))
	}
	errs = append(errs, r.validateScale(obj, false)...)
	if found := listtype.ValidateListSetsAndMaps(nil, r.schema, obj); len(listtype.ValidateListSetsAndMaps(nil, r.schema, old)) == 0 {
		errs = append(errs, found...)
	}
	errs = append(errs, r.obey(errs, obj, old, cel.WithRatcheting(related))...)
	return r.store(obj), errs
}

// validateScale is what the validator of custom resources asks of the fields of a scale.
func (r *reference) validateScale(obj content, spec bool) (errs field.ErrorList) {
	if r.scale == nil {
		return nil
	}
	paths := []string{r.scale.StatusReplicasPath}
	if spec {
		paths = []string{r.scale.SpecReplicasPath, r.scale.StatusReplicasPath}
	}
	for _, path := range paths {
		n, _, err := unstructured.NestedInt64(obj, strings.Split(strings.TrimPrefix(path, "."), ".")...)
		switch {
		case err != nil:
			errs = append(errs, field.Invalid(field.NewPath(path), n, err.Error()))
		case n < 0:
			errs = append(errs, field.Invalid(field.NewPath(path), n, "should be a non-negative integer"))
		case n > math.MaxInt32:
			errs = append(errs, field.Invalid(field.NewPath(path), n, fmt.Sprintf("should be less than or equal to %v", math.MaxInt32)))
		}
	}
	return errs
}

func (r *reference) obey(known field.ErrorList, obj, old content, options ...cel.Option) field.ErrorList {
	if r.rules == nil {
		return nil
	}
	for _, err := range known {
		switch err.Type {
		case field.ErrorTypeNotSupported, field.ErrorTypeRequired, field.ErrorTypeTooLong, field.ErrorTypeTooMany, field.ErrorTypeTypeInvalid:
			return field.ErrorList{field.Invalid(nil, nil, "some validation rules were not checked because the object was invalid; correct the existing errors to complete validation")}
		}
	}
	var before any
	if old != nil {
		before = old
	}
	errs, _ := r.rules.Validate(context.Background(), nil, r.schema, obj, before, celconfig.RuntimeCELCostBudget, options...)
	return errs
}

// refusal is the message of an invalid object.
func (r *reference) refusal(obj content, errs field.ErrorList) apierrors.APIStatus {
	name, _, _ := unstructured.NestedString(obj, "metadata", "name")
	return apierrors.NewInvalid(r.gvk.GroupKind(), name, errs)
}

func setGeneration(obj content, n int64) {
	_ = unstructured.SetNestedField(obj, n, "metadata", "generation")
}

func move(to, from content, name string) {
	if value, ok := from[name]; ok {
		to[name] = value
		return
	}
	delete(to, name)
}

func withoutMetadata(obj content) content {
	out := content{}
	for name, value := range obj {
		if name != "metadata" {
			out[name] = value
		}
	}
	return out
}
