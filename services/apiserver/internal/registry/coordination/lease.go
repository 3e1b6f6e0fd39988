// Package coordination defines the Lease kind.
package coordination

import (
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
)

// Lease defines the Lease kind.
func Lease() *registry.Kind {
	return registry.Define(coordinationv1.SchemeGroupVersion, &coordinationv1.LeaseList{}, registry.Definition[*coordinationv1.Lease]{
		Namespaced: true, RequireResourceVersion: true, CreateOnUpdate: true,

		Validate: validateLease,

		Columns: []registry.Column{
			registry.ColumnOf("Holder", "string", coordinationv1.LeaseSpec{}.SwaggerDoc()["holderIdentity"], func(obj *coordinationv1.Lease) any {
				return ptr.Deref(obj.Spec.HolderIdentity, "")
			}),
			registry.Age(),
		},
	})
}

var leaseSpecFields = supportedfields.Fields("holderIdentity", "leaseDurationSeconds", "acquireTime", "renewTime", "leaseTransitions")

func validateLease(obj *coordinationv1.Lease) field.ErrorList {
	spec := field.NewPath("spec")
	errs := supportedfields.Check(obj.Spec, leaseSpecFields, spec)
	if d := obj.Spec.LeaseDurationSeconds; d != nil && *d <= 0 {
		errs = append(errs, field.Invalid(spec.Child("leaseDurationSeconds"), *d, "must be greater than 0"))
	}
	if n := obj.Spec.LeaseTransitions; n != nil && *n < 0 {
		errs = append(errs, field.Invalid(spec.Child("leaseTransitions"), *n, "must be greater than or equal to 0"))
	}
	return errs
}
