package podspec

import (
	"fmt"
	"regexp"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/component-helpers/node/util/sysctl"
)

// The syntax of a sysctl name.
const maxSysctlName = 253

var sysctlName = regexp.MustCompile(`^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$`)

// validateSysctls also rejects sysctls that are not namespaced, which Kubernetes' API accepts but no node
// applies. Those errors are reported only if Kubernetes would accept the list. The node decides which
// namespaced sysctls are allowed.
func validateSysctls(spec *corev1.PodSpec, list []corev1.Sysctl, path *field.Path) field.ErrorList {
	var errs, notNamespaced field.ErrorList
	seen := map[string]bool{}
	for i, s := range list {
		p := path.Index(i).Child("name")
		ns, _, _ := sysctl.GetNamespace(s.Name)
		switch {
		case s.Name == "":
			errs = append(errs, field.Required(p, ""))
		case len(s.Name) > maxSysctlName || !sysctlName.MatchString(s.Name):
			errs = append(errs, field.Invalid(p, s.Name, fmt.Sprintf("must have at most %d characters and match regex %s", maxSysctlName, sysctlName)))
		case seen[s.Name]:
			errs = append(errs, field.Duplicate(p, s.Name))
		case spec.HostNetwork && ns == sysctl.NetNamespace:
			errs = append(errs, field.Invalid(p, s.Name, "may not be specified when 'hostNetwork' is true"))
		case spec.HostIPC && ns == sysctl.IPCNamespace:
			errs = append(errs, field.Invalid(p, s.Name, "may not be specified when 'hostIPC' is true"))
		case ns == sysctl.UnknownNamespace, ns == sysctl.UserNamespace:
			notNamespaced = append(notNamespaced, field.Forbidden(p, fmt.Sprintf("forbidden sysctl: %q is not namespaced; set it on the nodes", s.Name)))
		}
		seen[s.Name] = true
	}
	if len(errs) > 0 {
		return errs
	}
	return notNamespaced
}
