package clustersettings

import (
	"errors"
	"maps"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/settings"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Configures reports whether an object may hold settings. It is called for every write.
func Configures(_ *registry.Kind, obj registry.Object) bool {
	switch obj.(type) {
	case *corev1.ConfigMap, *corev1.Secret:
		return obj.GetName() == settings.Name || obj.GetName() == settings.FilesName
	}
	return false
}

// Normalize converts the values that an administrator has changed, with kubectl or the dashboard for example, to their
// stored form.
func Normalize(r *admission.Request) error {
	configMap, ok := r.Object.(*corev1.ConfigMap)
	if !ok || r.Namespace != settings.Namespace || configMap.Name != settings.Name {
		return nil
	}
	if !maps.Equal(valuesOf(configMap), valuesOf(r.Old)) {
		configMap.Data = settings.Values(configMap.Data).Normalized()
	}
	return nil
}

// Validate lets only administrators change the settings, and rejects invalid values. An update that keeps the values
// always passes.
func (s *Service) Validate(r *admission.Request) error {
	if r.Namespace != settings.Namespace || !Configures(r.Kind, r.Object) {
		return nil
	}
	values, before := valuesOf(r.Object), valuesOf(r.Old)
	if r.Operation == admission.Update && maps.Equal(values, before) && !isImmutable(r.Object) {
		return nil
	}
	// The settings choose who can log in, and where the servers write as root.
	if r.User.Role() != accessv1.Role_ROLE_SERVER && !s.config.IsClusterAdmin(r.User) {
		return r.Forbidden(errors.New("only a cluster administrator can change the cluster's settings"))
	}
	if err := s.check(r.Object, values, before); err != nil {
		invalid := field.Invalid(field.NewPath("data"), field.OmitValueType{}, err.Error())
		return apierrors.NewInvalid(r.Kind.GVK.GroupKind(), r.Object.GetName(), field.ErrorList{invalid})
	}
	return nil
}

func valuesOf(obj registry.Object) settings.Values {
	var objects settings.Objects
	objects.ConfigMap, _ = obj.(*corev1.ConfigMap)
	objects.Secret, _ = obj.(*corev1.Secret)
	return objects.Values()
}

func isImmutable(obj registry.Object) bool {
	switch typed := obj.(type) {
	case *corev1.ConfigMap:
		return ptr.Deref(typed.Immutable, false)
	case *corev1.Secret:
		return ptr.Deref(typed.Immutable, false)
	}
	return false
}

func (s *Service) check(obj registry.Object, values, before settings.Values) error {
	if err := settings.CheckLevel(s.config.Replica.Store().View().Level(), values); err != nil {
		return err
	}
	if isImmutable(obj) {
		return errors.New("the settings cannot be immutable")
	}
	if obj.GetName() == settings.FilesName { // The servers have validated their flags.
		return nil
	}
	configMap, isPublic := obj.(*corev1.ConfigMap)
	if isPublic && len(configMap.BinaryData) > 0 {
		return errors.New("a setting must be in data, not in binaryData")
	}
	overrides, err := settings.Check(values, before, !isPublic)
	if err != nil {
		return err
	}
	return s.config.Check(overrides)
}
