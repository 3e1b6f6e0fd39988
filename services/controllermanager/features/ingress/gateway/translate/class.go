package translate

import (
	"maps"
	"slices"
	"strings"

	"golang.org/x/mod/semver"
	"k8s.io/apimachinery/pkg/api/equality"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/gateway-api/pkg/consts"
)

// ControllerName identifies Muster's GatewayClasses.
const ControllerName = "muster.io/gateway"

// features lists the supported conformance features by the kind that they need. GatewayInfrastructure is
// missing: its labels and annotations are applied to the frontend's Service, but the feature promises objects
// in the Gateway's own namespace.
var features = map[string][]gatewayv1.FeatureName{
	"Gateway": {
		"Gateway", "GatewayAddressEmpty", "GatewayBackendClientCertificate", "GatewayFrontendClientCertificateValidation",
		"GatewayFrontendClientCertificateValidationInsecureFallback", "GatewayHTTPListenerIsolation",
		"GatewayHTTPSListenerDetectMisdirectedRequests", "GatewayPort8080", "GatewayStaticAddresses",
	},
	"HTTPRoute": {
		"HTTPRoute", "HTTPRoute303RedirectStatusCode", "HTTPRoute307RedirectStatusCode", "HTTPRoute308RedirectStatusCode",
		"HTTPRouteBackendProtocolH2C", "HTTPRouteBackendProtocolWebSocket", "HTTPRouteBackendRequestHeaderModification",
		"HTTPRouteBackendTimeout", "HTTPRouteCORS", "HTTPRouteDestinationPortMatching", "HTTPRouteHostRewrite",
		"HTTPRouteMethodMatching", "HTTPRouteNamedRouteRule", "HTTPRouteParentRefPort", "HTTPRoutePathRedirect",
		"HTTPRoutePathRewrite", "HTTPRoutePortRedirect", "HTTPRouteQueryParamMatching", "HTTPRouteRequestMirror",
		"HTTPRouteRequestMultipleMirrors", "HTTPRouteRequestPercentageMirror", "HTTPRouteRequestTimeout",
		"HTTPRouteResponseHeaderModification", "HTTPRouteSchemeRedirect",
	},
	"GRPCRoute":        {"GRPCRoute", "GRPCRouteNamedRouteRule"},
	"TLSRoute":         {"TLSRoute", "TLSRouteModeMixed", "TLSRouteModeTerminate"},
	"TCPRoute":         {"TCPRoute"},
	"UDPRoute":         {"UDPRoute"},
	"ListenerSet":      {"ListenerSet"},
	"ReferenceGrant":   {"ReferenceGrant"},
	"BackendTLSPolicy": {"BackendTLSPolicy", "BackendTLSPolicySANValidation"},
}

func (t *Translation) addClass(class *gatewayv1.GatewayClass) {
	if class.Spec.ControllerName == ControllerName {
		t.classes[class.Name] = class
	} else {
		t.others[referenceTo("GatewayClass", class)] = class
	}
}

func (t *Translation) classFault(class *gatewayv1.GatewayClass) *fault {
	if t.cluster.Disabled {
		return faultf(gatewayv1.GatewayClassReasonPending, "Muster's ingress proxy is disabled: remove ingress from the servers' disable setting, or use another GatewayClass")
	}
	if class.Spec.ParametersRef != nil {
		return faultf(gatewayv1.GatewayClassReasonInvalidParameters, "Muster supports no parameters: remove spec.parametersRef from GatewayClass %s", class.Name)
	}
	return nil
}

// releaseFault reports CRDs that are missing, or newer than the controller.
func releaseFault(releases map[string]string) *fault {
	var missing, newer, unnamed []string
	for _, kind := range slices.Sorted(maps.Keys(features)) {
		if release, served := releases[kind]; !served {
			missing = append(missing, kind)
		} else if !semver.IsValid(release) {
			unnamed = append(unnamed, kind)
		} else if semver.Compare(semver.MajorMinor(release), semver.MajorMinor(consts.BundleVersion)) > 0 {
			newer = append(newer, kind)
		}
	}
	switch reason := gatewayv1.GatewayClassReasonUnsupportedVersion; {
	case len(missing) > 0:
		return faultf(reason, "these kinds have no v1 CRD and are ignored: %s; run `muster ingress gateway-api`", strings.Join(missing, ", "))
	case len(newer) > 0:
		return faultf(reason, "fields added after Gateway API %s have no effect in %s; upgrade Muster", consts.BundleVersion, strings.Join(newer, ", "))
	case len(unnamed) > 0:
		return faultf(reason, "these kinds are served, but their CRDs have no bundle version: %s; run `muster ingress gateway-api`", strings.Join(unnamed, ", "))
	}
	return nil
}

func (u *updates) class(class *gatewayv1.GatewayClass, rejected *fault, releases map[string]string) {
	out := class.DeepCopy()
	out.Status.Conditions = u.conditions(class, class.Status.Conditions,
		unless(accepted, rejected), unless(supportedVersion, releaseFault(releases)))
	var names []gatewayv1.FeatureName
	for kind := range releases {
		names = append(names, features[kind]...)
	}
	slices.Sort(names)
	out.Status.SupportedFeatures = nil
	for _, name := range names {
		out.Status.SupportedFeatures = append(out.Status.SupportedFeatures, gatewayv1.SupportedFeature{Name: name})
	}
	if !equality.Semantic.DeepEqual(out.Status, class.Status) {
		u.objects = append(u.objects, out)
	}
}
