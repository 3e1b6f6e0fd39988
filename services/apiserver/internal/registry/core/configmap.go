package core

import (
	"errors"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/model/corefile"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// ConfigMap defines the ConfigMap kind.
func ConfigMap() *registry.Kind {
	return registry.Define(corev1.SchemeGroupVersion, &corev1.ConfigMapList{}, registry.Definition[*corev1.ConfigMap]{
		ShortNames: []string{"cm"}, Namespaced: true,

		Validate:       validateConfigMap,
		ValidateUpdate: validateConfigMapUpdate,
		Warnings:       ignoredDNSConfigWarnings,

		Columns: []registry.Column{
			registry.ColumnOf("Data", "string", corev1.ConfigMap{}.SwaggerDoc()["data"], func(obj *corev1.ConfigMap) any {
				return int64(len(obj.Data) + len(obj.BinaryData))
			}),
			registry.Age(),
		},
	})
}

func validateConfigMap(obj *corev1.ConfigMap) field.ErrorList {
	errs, size := validateData("data", obj.Data)
	binary, binarySize := validateData("binaryData", obj.BinaryData)
	for key := range obj.Data {
		if _, both := obj.BinaryData[key]; both {
			errs = append(errs, field.Invalid(field.NewPath("data").Key(key), key, "duplicate of key present in binaryData"))
		}
	}
	slices.SortStableFunc(errs, byField)
	errs = append(errs, binary...)
	if size+binarySize > corev1.MaxSecretSize {
		// Kubernetes names no field here, because the limit applies to the sum.
		errs = append(errs, field.TooLong(field.NewPath(""), "" /* unused */, corev1.MaxSecretSize))
	}
	if obj.Namespace == corefile.Namespace && obj.Name == corefile.Name {
		errs = append(errs, validateDNSConfiguration(obj)...)
	}
	return errs
}

// ignoredDNSConfigWarnings warns of the ConfigMaps that configure DNS in other clusters. Their stub
// domains would otherwise be ignored silently.
func ignoredDNSConfigWarnings(obj *corev1.ConfigMap) []string {
	if obj.Namespace != corefile.Namespace || (obj.Name != "coredns" && obj.Name != "kube-dns") {
		return nil
	}
	return []string{"Muster's DNS does not read this ConfigMap: put stub domains, hosts and rewrites into the ConfigMap " + corefile.Name}
}

// validateDNSConfiguration rejects an invalid DNS configuration. Nodes cannot fall back to the previous one,
// because a node that starts later has never seen it.
func validateDNSConfiguration(obj *corev1.ConfigMap) field.ErrorList {
	if len(obj.BinaryData) > 0 {
		return field.ErrorList{field.Forbidden(field.NewPath("binaryData"), "not supported by this version of Muster: put the DNS configuration in data")}
	}
	_, err := corefile.Read(obj.Data)
	if wrong, ok := errors.AsType[*corefile.Error](err); ok {
		path := field.NewPath("data").Key(wrong.Key)
		wrong.Key = "DNS"
		return field.ErrorList{field.Forbidden(path, wrong.Error())}
	}
	return nil
}

// validateData checks the keys of the map at path, and returns the total size of its values.
func validateData[V string | []byte](path string, data map[string]V) (errs field.ErrorList, size int) {
	for key, value := range data {
		for _, msg := range validation.IsConfigMapKey(key) {
			errs = append(errs, field.Invalid(field.NewPath(path).Key(key), key, msg))
		}
		size += len(value)
	}
	slices.SortStableFunc(errs, byField)
	return errs, size
}

// byField orders the errors for a map. Sorting the keys first would slow down valid objects.
func byField(a, b *field.Error) int { return strings.Compare(a.Field, b.Field) }

const immutableSet = "field is immutable when `immutable` is set"

func validateConfigMapUpdate(obj, old *corev1.ConfigMap) field.ErrorList {
	if old.Immutable == nil || !*old.Immutable {
		return nil
	}
	var errs field.ErrorList
	if obj.Immutable == nil || !*obj.Immutable {
		errs = append(errs, field.Forbidden(field.NewPath("immutable"), immutableSet))
	}
	if !validators.Equal(obj.Data, old.Data) {
		errs = append(errs, field.Forbidden(field.NewPath("data"), immutableSet))
	}
	if !validators.Equal(obj.BinaryData, old.BinaryData) {
		errs = append(errs, field.Forbidden(field.NewPath("binaryData"), immutableSet))
	}
	return errs
}
