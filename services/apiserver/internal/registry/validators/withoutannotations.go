package validators

import "k8s.io/apimachinery/pkg/util/validation/field"

// WithoutAnnotations rejects annotations that need a higher feature level. metadata is the path of their ObjectMeta.
func WithoutAnnotations(annotations map[string]string, keys []string, metadata *field.Path) (errs field.ErrorList) {
	for _, key := range keys {
		if _, ok := annotations[key]; ok {
			errs = append(errs, field.Forbidden(metadata.Child("annotations").Key(key), ""))
		}
	}
	return errs
}
