package networking

import (
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/service"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// allocatorName is Kubernetes' managed-by value for the IPAddresses of Services.
const allocatorName = "ipallocator"

// IPAddress defines the IPAddress kind, which mirrors the cluster IP claims of Services. An IPAddress that a
// user creates prevents that address from being allocated.
func IPAddress() *registry.Kind {
	return registry.Define(networkingv1.SchemeGroupVersion, &networkingv1.IPAddressList{}, registry.Definition[*networkingv1.IPAddress]{
		ShortNames: []string{"ip"},

		Validate: validateIPAddress,
		ValidateUpdate: func(obj, old *networkingv1.IPAddress) field.ErrorList {
			return apivalidation.ValidateImmutableField(obj.Spec.ParentRef, old.Spec.ParentRef, field.NewPath("spec", "parentRef"))
		},
		ValidateName: func(name string, _ bool) []string {
			var messages []string
			for _, err := range validation.IsValidIP(field.NewPath(""), name) {
				messages = append(messages, err.Detail)
			}
			return messages
		},

		Mirror: &registry.Mirror{Table: service.ClusterIPTable, Of: ipAddressFor},

		Columns: []registry.Column{
			registry.ColumnOf("ParentRef", "string", networkingv1.IPAddressSpec{}.SwaggerDoc()["parentRef"], func(obj *networkingv1.IPAddress) any {
				ref := obj.Spec.ParentRef
				if ref == nil {
					return registry.NoneCell
				}
				parts := []string{strings.ToLower(schema.GroupResource{Group: ref.Group, Resource: ref.Resource}.String())}
				if ref.Namespace != "" {
					parts = append(parts, ref.Namespace)
				}
				return strings.Join(append(parts, ref.Name), "/")
			}),
		},
	})
}

// ipAddressFor returns the IPAddress for a Service's cluster IP.
func ipAddressFor(address string, holder registry.Holder) registry.Object {
	family := corev1.IPv4Protocol
	if ip, err := netip.ParseAddr(address); err == nil && ip.Is6() {
		family = corev1.IPv6Protocol
	}
	return &networkingv1.IPAddress{
		Name: address, Labels: map[string]string{
			networkingv1.LabelIPAddressFamily: string(family), networkingv1.LabelManagedBy: allocatorName,
		},
		Spec: networkingv1.IPAddressSpec{ParentRef: &networkingv1.ParentReference{
			Group: holder.Resource.Group, Resource: holder.Resource.Resource, Namespace: holder.Namespace, Name: holder.Name,
		}},
	}
}

func validateIPAddress(obj *networkingv1.IPAddress) field.ErrorList {
	path, ref := field.NewPath("spec", "parentRef"), obj.Spec.ParentRef
	if ref == nil {
		return field.ErrorList{field.Required(path, "")}
	}
	var errs field.ErrorList
	if ref.Group != "" {
		errs = append(errs, validators.Invalid(path.Child("group"), ref.Group, validation.IsDNS1123Subdomain(ref.Group))...)
	}
	errs = append(errs, validators.RequiredSegment(path.Child("resource"), ref.Resource)...)
	errs = append(errs, validators.RequiredSegment(path.Child("name"), ref.Name)...)
	if ref.Namespace != "" {
		errs = append(errs, validators.Invalid(path.Child("namespace"), ref.Namespace, content.IsPathSegmentName(ref.Namespace))...)
	}
	return errs
}
