package volume

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry/internal/podcertificate"
	"github.com/musterhq/muster/services/apiserver/internal/registry/internal/signername"
)

// trustFields and certificateFields are the fields of the clusterTrustBundle and podCertificate projections.
var (
	trustFields       = []string{"name", "signerName", "labelSelector", "optional", "path"}
	certificateFields = []string{
		"signerName", "keyType", "maxExpirationSeconds", "credentialBundlePath", "keyPath", "certificateChainPath", "userAnnotations",
	}
)

// keyTypes are the key types that nodes can generate for pods.
var keyTypes = []string{"RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"}

// validateTrustBundle checks a clusterTrustBundle projection.
func validateTrustBundle(s *corev1.ClusterTrustBundleProjection, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	switch {
	case s.Name != nil && s.SignerName != nil:
		errs = append(errs, field.Invalid(path, s, "only one of name and signerName may be used"))
	case s.Name != nil:
		if *s.Name == "" {
			errs = append(errs, field.Required(path.Child("name"), "must be a valid object name"))
		}
		signer := "" // A signer's bundles are named after it.
		if prefix, _, ok := strings.CutLast(*s.Name, ":"); ok {
			signer = strings.ReplaceAll(prefix, ":", "/")
		}
		for _, wrong := range signername.ValidateBundleName(*s.Name, signer) {
			errs = append(errs, field.Invalid(path.Child("name"), *s.Name, "not a valid clustertrustbundlename: "+wrong))
		}
		if s.LabelSelector != nil {
			errs = append(errs, field.Invalid(path.Child("labelSelector"), s.LabelSelector, "labelSelector must be unset if name is specified"))
		}
	case s.SignerName != nil:
		errs = append(errs, signername.Validate(*s.SignerName, path.Child("signerName"))...)
		errs = append(errs, metav1validation.ValidateLabelSelector(s.LabelSelector, metav1validation.LabelSelectorValidationOptions{}, path.Child("labelSelector"))...)
	default:
		errs = append(errs, field.Required(path, "either name or signerName must be specified"))
	}
	return append(errs, validateFilePath(s.Path, path.Child("path"))...)
}

// validateCertificate checks a podCertificate projection.
func validateCertificate(s *corev1.PodCertificateProjection, path *field.Path) field.ErrorList {
	errs := signername.Validate(s.SignerName, path.Child("signerName"))
	errs = append(errs, podcertificate.ValidateAnnotations(s.UserAnnotations, path.Child("userAnnotations"))...)
	if !slices.Contains(keyTypes, s.KeyType) {
		errs = append(errs, field.NotSupported(path.Child("keyType"), s.KeyType, keyTypes))
	}
	if n := s.MaxExpirationSeconds; n != nil {
		if *n < podcertificate.MinExpirationSeconds {
			errs = append(errs, field.Invalid(path.Child("maxExpirationSeconds"), *n, fmt.Sprintf("if provided, maxExpirationSeconds must be >= %d", podcertificate.MinExpirationSeconds)))
		}
		if limit := podcertificate.MaxExpirationSeconds(s.SignerName); *n > limit {
			errs = append(errs, field.Invalid(path.Child("maxExpirationSeconds"), *n, fmt.Sprintf("if provided, maxExpirationSeconds must be <= %d", limit)))
		}
	}
	given := false
	for _, file := range []struct{ field, path string }{
		{"credentialBundlePath", s.CredentialBundlePath}, {"keyPath", s.KeyPath}, {"certificateChainPath", s.CertificateChainPath},
	} {
		if file.path != "" {
			given = true
			errs = append(errs, validateFilePath(file.path, path.Child(file.field))...)
		}
	}
	if !given {
		errs = append(errs, field.Required(path, "specify at least one of credentialBundlePath, keyPath, and certificateChainPath"))
	}
	return errs
}

// validateCertificatePaths rejects a certificate whose path conflicts with another file, as Kubernetes does.
// ValidateRatcheted checks the files of other sources.
func validateCertificatePaths(sources []corev1.VolumeProjection, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	taken := map[string]bool{} // true if by a certificate
	for i := range sources {
		certificate := sources[i].ClusterTrustBundle != nil || sources[i].PodCertificate != nil
		for _, f := range projectedFiles(&sources[i]) {
			place := f.path
			other, there := taken[place]
			if there && (certificate || other) {
				errs = append(errs, field.Invalid(path, place, "conflicting duplicate paths"))
			}
			taken[place] = other || certificate
		}
	}
	return errs
}
