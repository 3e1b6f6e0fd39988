package core

import (
	"crypto/tls"

	corev1 "k8s.io/api/core/v1"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// Secret defines the Secret kind.
func Secret() *registry.Kind {
	return registry.Define(corev1.SchemeGroupVersion, &corev1.SecretList{}, registry.Definition[*corev1.Secret]{
		Namespaced: true,
		Admission:  []string{"NamespaceBoundary"},

		Default:        defaultSecret,
		Validate:       validateSecret,
		ValidateUpdate: validateSecretUpdate,
		Warnings:       secretWarnings,

		Fields: func(obj *corev1.Secret) fields.Set { return fields.Set{"type": string(obj.Type)} },
		Columns: []registry.Column{
			registry.ColumnOf("Type", "string", corev1.Secret{}.SwaggerDoc()["type"], func(obj *corev1.Secret) any { return string(obj.Type) }),
			registry.ColumnOf("Data", "string", corev1.Secret{}.SwaggerDoc()["data"], func(obj *corev1.Secret) any { return int64(len(obj.Data)) }),
			registry.Age(),
		},
	})
}

func defaultSecret(obj *corev1.Secret) {
	registry.OrValue(&obj.Type, corev1.SecretTypeOpaque)
	// stringData is write-only. It is merged into data, and takes precedence.
	for key, value := range obj.StringData {
		if obj.Data == nil {
			obj.Data = map[string][]byte{}
		}
		obj.Data[key] = []byte(value)
	}
	obj.StringData = nil
}

func validateSecret(obj *corev1.Secret) field.ErrorList {
	data := field.NewPath("data")
	errs, size := validateData("data", obj.Data)
	if size > corev1.MaxSecretSize {
		errs = append(errs, field.TooLong(data, "" /* unused */, corev1.MaxSecretSize))
	}
	return append(errs, validateSecretType(obj, data)...)
}

func validateSecretType(obj *corev1.Secret, data *field.Path) field.ErrorList {
	var errs field.ErrorList
	require := func(keys ...string) {
		for _, key := range keys {
			if _, ok := obj.Data[key]; !ok {
				errs = append(errs, field.Required(data.Key(key), ""))
			}
		}
	}
	requireJSON := func(key string) {
		require(key)
		if value, ok := obj.Data[key]; ok {
			// A stored Secret that exceeds a limit must stay valid, or it could not be finalized. Nodes report the limit.
			if err := bounded.UnmarshalJSON(value, &map[string]any{}); err != nil && !bounded.IsLimit(err) {
				errs = append(errs, field.Invalid(data.Key(key), "<secret contents redacted>", err.Error()))
			}
		}
	}
	switch obj.Type {
	case corev1.SecretTypeServiceAccountToken:
		if obj.Annotations[corev1.ServiceAccountNameKey] == "" {
			errs = append(errs, field.Required(field.NewPath("metadata", "annotations").Key(corev1.ServiceAccountNameKey), ""))
		}
	case corev1.SecretTypeDockercfg:
		requireJSON(corev1.DockerConfigKey)
	case corev1.SecretTypeDockerConfigJson:
		requireJSON(corev1.DockerConfigJsonKey)
	case corev1.SecretTypeBasicAuth:
		_, user := obj.Data[corev1.BasicAuthUsernameKey]
		_, password := obj.Data[corev1.BasicAuthPasswordKey]
		if !user && !password {
			require(corev1.BasicAuthUsernameKey, corev1.BasicAuthPasswordKey)
		}
	case corev1.SecretTypeSSHAuth:
		if len(obj.Data[corev1.SSHAuthPrivateKey]) == 0 {
			errs = append(errs, field.Required(data.Key(corev1.SSHAuthPrivateKey), ""))
		}
	case corev1.SecretTypeTLS:
		require(corev1.TLSCertKey, corev1.TLSPrivateKeyKey)
	}
	return errs
}

func validateSecretUpdate(obj, old *corev1.Secret) field.ErrorList {
	errs := apivalidation.ValidateImmutableField(obj.Type, old.Type, field.NewPath("type"))
	if old.Immutable == nil || !*old.Immutable {
		return errs
	}
	if obj.Immutable == nil || !*obj.Immutable {
		errs = append(errs, field.Forbidden(field.NewPath("immutable"), immutableSet))
	}
	if !validators.Equal(obj.Data, old.Data) {
		errs = append(errs, field.Forbidden(field.NewPath("data"), immutableSet))
	}
	return errs
}

// maxCheckedKey is enough for an RSA key of 4096 bits. Parsing an RSA key takes cubic time.
const maxCheckedKey = 4 << 10 // bytes

// secretWarnings reports a TLS Secret whose certificate and key are unusable or do not match.
func secretWarnings(obj *corev1.Secret) []string {
	if obj.Type != corev1.SecretTypeTLS || len(obj.Data[corev1.TLSPrivateKeyKey]) > maxCheckedKey {
		return nil
	}
	if _, err := tls.X509KeyPair(obj.Data[corev1.TLSCertKey], obj.Data[corev1.TLSPrivateKeyKey]); err != nil {
		return []string{err.Error()}
	}
	return nil
}
