package service

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// externallyAccessible reports whether clients outside the cluster can reach the Service.
func externallyAccessible(spec *corev1.ServiceSpec) bool {
	return externalType(spec.Type) || (spec.Type == corev1.ServiceTypeClusterIP && len(spec.ExternalIPs) > 0)
}

func validateExternalIPs(spec *corev1.ServiceSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	for i, ip := range spec.ExternalIPs {
		if wrong := validation.IsValidIPForLegacyField(path.Index(i), ip, true, nil); len(wrong) > 0 {
			errs = append(errs, wrong...)
			continue
		}
		errs = append(errs, validateEndpointIP(ip, path.Index(i))...)
	}
	return errs
}
