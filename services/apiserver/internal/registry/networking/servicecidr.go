package networking

import (
	"net/netip"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// DefaultServiceCIDR is the name of the default ServiceCIDR.
const DefaultServiceCIDR = "kubernetes"

const (
	// ServiceCIDRFinalizer keeps a ServiceCIDR until no Service has an address in it.
	ServiceCIDRFinalizer = "networking.k8s.io/service-cidr-finalizer"
	ready                = "Kubernetes Service CIDR is ready"
	terminating          = "The ServiceCIDR is deleted once every Service IP in it is released or covered by another ServiceCIDR"
)

// ServiceCIDR defines the ServiceCIDR kind. The servers create the default ServiceCIDR, and users may add
// others.
func ServiceCIDR(o registry.Options) *registry.Kind {
	cluster := clusterCIDRs{o}
	return registry.Define(networkingv1.SchemeGroupVersion, &networkingv1.ServiceCIDRList{}, registry.Definition[*networkingv1.ServiceCIDR]{
		Status: true, StatusAtCreate: true, Finalizers: []string{ServiceCIDRFinalizer},

		PrepareCreate: func(obj *networkingv1.ServiceCIDR) {
			if obj.Name != DefaultServiceCIDR {
				obj.Status = networkingv1.ServiceCIDRStatus{}
				setReady(obj, metav1.ConditionTrue, "", ready, obj.CreationTimestamp)
			}
		},
		PrepareDelete: func(obj *networkingv1.ServiceCIDR) {
			setReady(obj, metav1.ConditionFalse, networkingv1.ServiceCIDRReasonTerminating, terminating, ptr.Deref(obj.DeletionTimestamp, metav1.Time{}))
		},

		// A CIDR is checked during allocation, but is not a claim, because ServiceCIDRs may overlap.
		Allocate: func(obj, old *networkingv1.ServiceCIDR, from registry.AllocationSource) *field.Error {
			if obj.Name == DefaultServiceCIDR || (old != nil && slices.Equal(obj.Spec.CIDRs, old.Spec.CIDRs)) {
				return nil
			}
			return validateNoAddressInUse(obj, from.RelatedObjects)
		},

		Validate:       validateServiceCIDR,
		ValidateCreate: cluster.validate,
		ValidateUpdate: func(obj, old *networkingv1.ServiceCIDR) field.ErrorList {
			if len(old.Spec.CIDRs) == 1 && len(obj.Spec.CIDRs) == 2 && obj.Spec.CIDRs[0] == old.Spec.CIDRs[0] {
				return cluster.validate(obj) // The update makes it dual-stack.
			}
			return validateServiceCIDRUpdate(obj, old)
		},
		Undeletable: func(name string) string {
			if name == DefaultServiceCIDR {
				return "the default ServiceCIDR cannot be deleted, because cluster IPs are allocated from it"
			}
			return ""
		},

		Columns: []registry.Column{
			registry.ColumnOf("CIDRs", "string", networkingv1.ServiceCIDRSpec{}.SwaggerDoc()["cidrs"], func(obj *networkingv1.ServiceCIDR) any {
				return strings.Join(obj.Spec.CIDRs, ",")
			}),
			registry.Age(),
		},
	})
}

func setReady(obj *networkingv1.ServiceCIDR, status metav1.ConditionStatus, reason, message string, at metav1.Time) {
	meta.SetStatusCondition(&obj.Status.Conditions, metav1.Condition{
		Type: networkingv1.ServiceCIDRConditionReady, Status: status, Reason: reason, Message: message, LastTransitionTime: at,
	})
}

func validateServiceCIDR(obj *networkingv1.ServiceCIDR) field.ErrorList {
	path, cidrs := field.NewPath("spec", "cidrs"), obj.Spec.CIDRs
	switch {
	case len(cidrs) == 0:
		return field.ErrorList{field.Required(path, "at least one CIDR required")}
	case len(cidrs) > 2:
		return field.ErrorList{field.Invalid(path, obj.Spec, "may only hold up to 2 values")}
	}
	var errs field.ErrorList
	for i, cidr := range cidrs {
		errs = append(errs, validation.IsValidCIDR(path.Index(i), cidr)...)
	}
	if len(cidrs) == 2 {
		a, errA := netip.ParsePrefix(cidrs[0])
		b, errB := netip.ParsePrefix(cidrs[1])
		if errA == nil && errB == nil && a.Addr().Is4() == b.Addr().Is4() {
			errs = append(errs, field.Invalid(path, cidrs, "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64"))
		}
	}
	return errs
}

func validateServiceCIDRUpdate(obj, old *networkingv1.ServiceCIDR) field.ErrorList {
	path := field.NewPath("spec", "cidrs")
	if len(obj.Spec.CIDRs) != len(old.Spec.CIDRs) {
		return field.ErrorList{field.Invalid(path, obj.Spec.CIDRs, apivalidation.FieldImmutableErrorMsg)}
	}
	var errs field.ErrorList
	for i, cidr := range obj.Spec.CIDRs {
		if cidr != old.Spec.CIDRs[i] {
			errs = append(errs, field.Invalid(path.Index(i), cidr, apivalidation.FieldImmutableErrorMsg))
		}
	}
	return errs
}
