package dockercompat

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// maxErrors and maxQuoted limit the size of a rejection.
const maxErrors, maxQuoted = 20, 100

// ValidateService checks the annotations of a Service.
func ValidateService(service *corev1.Service) field.ErrorList {
	path, annotations := field.NewPath("metadata", "annotations"), service.Annotations
	errs := validateFlag(annotations, AllPorts, path)
	errs = append(errs, validateFlag(annotations, NotReadyFallback, path)...)
	errs = append(errs, validateNames(annotations, DNSAliases, path)...)
	withoutIP := service.Spec.ClusterIP == corev1.ClusterIPNone || service.Spec.Type == corev1.ServiceTypeExternalName
	if Enabled(annotations, AllPorts) && withoutIP {
		errs = append(errs, field.Forbidden(path.Key(AllPorts), "requires a cluster IP, which headless and ExternalName Services do not have"))
	}
	return errs
}

// ValidatePod checks the annotations of a pod or pod template against its spec. path is the path of the annotations.
func ValidatePod(annotations map[string]string, spec *corev1.PodSpec, path *field.Path) field.ErrorList {
	_, errs := ParseOptions(annotations, spec, path)
	errs = append(errs, validateNames(annotations, HostNames, path)...)
	errs = append(errs, validateRequests(annotations, spec, path)...)
	return append(errs, validateFlag(annotations, KeepCompleted, path)...)
}

func validateFlag(annotations map[string]string, key string, path *field.Path) field.ErrorList {
	if value, ok := annotations[key]; ok && value != "true" && value != "false" {
		return field.ErrorList{field.NotSupported(path.Key(key), short(value), []string{"true", "false"})}
	}
	return nil
}

func validateNames(annotations map[string]string, key string, path *field.Path) (errs field.ErrorList) {
	value := annotations[key]
	if value == "" {
		return nil
	}
	if count := strings.Count(value, ",") + 1; count > MaxNames {
		return field.ErrorList{field.TooMany(path.Key(key), count, MaxNames)}
	}
	for name := range strings.SplitSeq(value, ",") {
		if err := CheckName(strings.TrimSpace(name)); err != nil && len(errs) < maxErrors {
			errs = append(errs, field.Invalid(path.Key(key), short(name), fmt.Sprintf("each comma-separated name %v", err)))
		}
	}
	return errs
}

func short(value string) string {
	if len(value) > maxQuoted {
		return strings.ToValidUTF8(value[:maxQuoted], "") + "..."
	}
	return value
}
