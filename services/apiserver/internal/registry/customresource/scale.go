package customresource

import (
	"fmt"
	"math"
	"strings"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// names splits a path such as ".spec.replicas".
func names(path string) []string { return strings.Split(strings.TrimPrefix(path, "."), ".") }

// validateScale checks the fields of the scale subresource. If whole is false, it skips the spec.
func (v *version) validateScale(content map[string]any, whole bool) field.ErrorList {
	if v.scale == nil {
		return nil
	}
	paths := []string{v.scale.StatusReplicasPath}
	if whole {
		paths = []string{v.scale.SpecReplicasPath, v.scale.StatusReplicasPath}
	}
	var errs field.ErrorList
	for _, path := range paths {
		n, _, err := unstructured.NestedInt64(content, names(path)...)
		switch {
		case err != nil:
			errs = append(errs, field.Invalid(field.NewPath(path), n, err.Error()))
		case n < 0:
			errs = append(errs, field.Invalid(field.NewPath(path), n, "should be a non-negative integer"))
		case n > math.MaxInt32:
			errs = append(errs, field.Invalid(field.NewPath(path), n, "should be less than or equal to 2147483647"))
		}
	}
	if path := ptr.Deref(v.scale.LabelSelectorPath, ""); path != "" {
		if text, _, err := unstructured.NestedString(content, names(path)...); err != nil {
			errs = append(errs, field.Invalid(field.NewPath(path), text, err.Error()))
		}
	}
	return errs
}

// scaleSubresource exposes the fields that the CRD names as an autoscaling/v1 Scale.
func scaleSubresource(paths *apiextensionsv1.CustomResourceSubresourceScale) registry.Subresource {
	sub := registry.ScaleOf(func(*Object) registry.Scaled { return registry.Scaled{} })
	sub.Replicas = names(paths.SpecReplicasPath)
	// If the field is unset, the controller decides the number of replicas, so reporting 0 would be wrong.
	sub.Missing = func(obj registry.Object) error {
		if _, found, err := unstructured.NestedFieldNoCopy(obj.(*Object).Fields, sub.Replicas...); err == nil && !found {
			return apierrors.NewInternalError(fmt.Errorf("the spec replicas field %q does not exist", paths.SpecReplicasPath))
		}
		return nil
	}
	sub.Get = func(obj registry.Object) (registry.Object, error) {
		o := obj.(*Object)
		wanted, _, err := unstructured.NestedInt64(o.Fields, sub.Replicas...) // 0 if unset
		if err != nil {
			return nil, apierrors.NewBadRequest("the spec replicas field cannot be read: " + err.Error())
		}
		there, _, _ := unstructured.NestedInt64(o.Fields, names(paths.StatusReplicasPath)...)
		selector, _, _ := unstructured.NestedString(o.Fields, names(ptr.Deref(paths.LabelSelectorPath, ""))...)
		return &autoscalingv1.Scale{
			APIVersion: "autoscaling/v1", Kind: "Scale",
			Name: o.Name, Namespace: o.Namespace, UID: o.UID, ResourceVersion: o.ResourceVersion, CreationTimestamp: o.CreationTimestamp,
			Spec:   autoscalingv1.ScaleSpec{Replicas: int32(wanted)},
			Status: autoscalingv1.ScaleStatus{Replicas: int32(there), Selector: selector},
		}, nil
	}
	sub.Apply = func(obj, view registry.Object) error {
		scale := view.(*autoscalingv1.Scale)
		if scale.Spec.Replicas < 0 {
			return apierrors.NewInvalid(autoscalingv1.SchemeGroupVersion.WithKind("Scale").GroupKind(), scale.Name,
				field.ErrorList{field.Invalid(field.NewPath("spec", "replicas"), scale.Spec.Replicas, "must be greater than or equal to 0")})
		}
		return unstructured.SetNestedField(obj.(*Object).Fields, int64(scale.Spec.Replicas), sub.Replicas...)
	}
	return sub
}
