package oidc

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/validation/field"
	api "k8s.io/apiserver/pkg/apis/apiserver"
	"k8s.io/apiserver/pkg/apis/apiserver/install"
	"k8s.io/apiserver/pkg/apis/apiserver/validation"
	"k8s.io/apiserver/pkg/authentication/cel"

	"github.com/musterhq/muster/internal/userfile"
)

// probed are the paths that nodes probe, without credentials, to find a server for kubectl.
var probed = []string{"/livez", "/readyz"}

// reserved reports whether a user or group name is reserved for the cluster. Such names may have permissions
// without a binding.
func reserved(name string) bool {
	return strings.HasPrefix(name, "system:") || strings.HasPrefix(name, "muster:")
}

// parse decodes and validates the file as Kubernetes does. own are the issuers of service account tokens.
func parse(content []byte, name string, compiler cel.Compiler, own []string) (*api.AuthenticationConfiguration, error) {
	if len(bytes.TrimSpace(content)) == 0 {
		return nil, errors.New("the file is empty")
	}
	scheme := runtime.NewScheme()
	install.Install(scheme)
	decoded, err := runtime.Decode(serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDecoder(), userfile.SkipEmptyDocuments(content))
	if runtime.IsMissingKind(err) || runtime.IsMissingVersion(err) || runtime.IsNotRegisteredError(err) {
		return nil, fmt.Errorf("%w%s", errKind, userfile.HiddenKey(content, 1)) // The library's error quotes the whole file.
	}
	if err != nil {
		return nil, userfile.Explain(content, name, err)
	}
	config, ok := decoded.(*api.AuthenticationConfiguration)
	if !ok {
		return nil, errKind
	}
	errs := validation.ValidateAuthenticationConfiguration(compiler, config, own)
	return config, append(errs, unsupported(config)...).ToAggregate()
}

var errKind = errors.New("the file must have apiVersion: apiserver.config.k8s.io/v1 and kind: AuthenticationConfiguration")

// unsupported rejects settings that Kubernetes accepts but Muster does not.
func unsupported(config *api.AuthenticationConfiguration) (errs field.ErrorList) {
	for i, jwt := range config.JWT {
		at := field.NewPath("jwt").Index(i)
		if jwt.Issuer.EgressSelectorType != "" {
			errs = append(errs, field.Forbidden(at.Child("issuer", "egressSelectorType"), "not supported by this version of Muster"))
		}
		check := func(name string, prefix *string) {
			if prefix != nil && reserved(*prefix) {
				errs = append(errs, field.Invalid(at.Child("claimMappings", name, "prefix"), *prefix, "names that begin with system: or muster: are reserved"))
			}
		}
		check("username", jwt.ClaimMappings.Username.Prefix)
		check("groups", jwt.ClaimMappings.Groups.Prefix)
	}
	if slices.ContainsFunc(probed, func(path string) bool { return !allowsAnonymous(config.Anonymous, path) }) {
		errs = append(errs, field.Forbidden(field.NewPath("anonymous"),
			"nodes probe /livez and /readyz without credentials: set at least enabled: true with conditions: [{path: /livez}, {path: /readyz}]"))
	}
	return errs
}

// allowsAnonymous reports whether a path allows anonymous requests.
func allowsAnonymous(anonymous *api.AnonymousAuthConfig, path string) bool {
	if anonymous == nil {
		return true
	}
	return anonymous.Enabled && (len(anonymous.Conditions) == 0 || slices.Contains(anonymous.Conditions, api.AnonymousAuthCondition{Path: path}))
}
