package apply

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"golang.org/x/text/unicode/norm"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// removedVersions are the API versions that Kubernetes has removed, from its deprecated API migration guide.
var removedVersions = []string{
	"admissionregistration.k8s.io/v1beta1", "apiextensions.k8s.io/v1beta1", "apiregistration.k8s.io/v1beta1",
	"apps/v1beta1", "apps/v1beta2", "authentication.k8s.io/v1beta1", "authorization.k8s.io/v1beta1",
	"autoscaling/v2alpha1", "autoscaling/v2beta1", "autoscaling/v2beta2", "batch/v1beta1", "batch/v2alpha1",
	"certificates.k8s.io/v1beta1", "coordination.k8s.io/v1beta1", "discovery.k8s.io/v1beta1", "events.k8s.io/v1beta1",
	"extensions/v1beta1", "flowcontrol.apiserver.k8s.io/v1beta1", "flowcontrol.apiserver.k8s.io/v1beta2", "flowcontrol.apiserver.k8s.io/v1beta3",
	"networking.k8s.io/v1beta1", "node.k8s.io/v1alpha1", "node.k8s.io/v1beta1", "policy/v1beta1",
	"rbac.authorization.k8s.io/v1alpha1", "rbac.authorization.k8s.io/v1beta1",
	"scheduling.k8s.io/v1alpha1", "scheduling.k8s.io/v1beta1", "storage.k8s.io/v1beta1",
}

// removedKinds maps kinds that no longer exist in any version to their replacements.
var removedKinds = map[string]string{
	"PodSecurityPolicy": "label the namespace with pod-security.kubernetes.io/enforce instead",
	"PodPreset":         "add the settings to the pod templates instead",
	"ScheduledJob":      "use batch/v1 CronJob",
}

// unknownKind returns the error for a kind that is not served, with a suggestion if possible.
func unknownKind(gvk schema.GroupVersionKind, served []sdk.Kind) error {
	version, kind := gvk.ToAPIVersionAndKind()
	text := fmt.Sprintf("no matches for kind %q in version %q", kind, version)
	if instead, ok := removedKinds[kind]; ok {
		return fmt.Errorf("%s: %s no longer exists; %s", text, kind, instead)
	}
	if gvk.Group == "helm.cattle.io" && len(inGroup(gvk.Group, served)) == 0 {
		return fmt.Errorf("%s: Muster does not include K3s' Helm controller; install the chart with helm, or render it with helm template --include-crds", text)
	}
	// Do not suggest similar kinds from other groups, such as Istio's Gateway.
	if !builtIn(gvk.Group) || gvk.Group == gatewayv1.GroupName {
		served = inGroup(gvk.Group, served)
	}
	if ofGatewayAPI(gvk) && !slices.ContainsFunc(served, func(k sdk.Kind) bool { return k.Kind == kind && k.Version == gatewayv1.GroupVersion.Version }) {
		return fmt.Errorf("%s: install or upgrade the Gateway API CRDs with: muster ingress gateway-api", text)
	}
	if gvk.Group == volumebinding.SnapshotGroup && strings.HasPrefix(kind, "VolumeSnapshot") && len(inGroup(gvk.Group, served)) == 0 {
		return fmt.Errorf("%s: install the VolumeSnapshot CRDs with: muster volume snapshot-api", text)
	}
	if versions := versionsOf(kind, gvk.Group, served); len(versions) > 0 {
		what := "does not have this kind"
		if slices.Contains(removedVersions, version) {
			what = "no longer exists"
		}
		return fmt.Errorf("%s: %s %s; use %s", text, version, what, strings.Join(versions, " or "))
	}
	if near := nearKinds(kind, served); len(near) > 0 {
		return fmt.Errorf("%s: did you mean %s?", text, strings.Join(near, " or "))
	}
	if builtIn(gvk.Group) {
		return fmt.Errorf("%s: this cluster does not serve it", text)
	}
	return fmt.Errorf("%s: this cluster does not serve it; apply its CRD first (helm template prints a chart's CRDs with --include-crds)", text)
}

// ofGatewayAPI reports whether Muster bundles a Gateway API CRD for a kind, in any version.
func ofGatewayAPI(gvk schema.GroupVersionKind) bool {
	scheme := runtime.NewScheme()
	return gatewayv1.Install(scheme) == nil && scheme.Recognizes(gvk.GroupKind().WithVersion(gatewayv1.GroupVersion.Version))
}

// builtIn reports whether a group looks like one of Kubernetes' own. Other groups have their own domain.
func builtIn(group string) bool {
	return !strings.Contains(group, ".") || strings.HasSuffix(group, ".k8s.io")
}

// versionsOf returns the API versions that serve a kind: those in the group if there are any, otherwise those
// in all groups.
func versionsOf(kind, group string, served []sdk.Kind) []string {
	var own, others []string
	for _, k := range served {
		switch version := k.GroupVersion().String(); {
		case k.Kind != kind:
		case k.Group == group:
			own = append(own, version)
		default:
			others = append(others, version)
		}
	}
	if len(own) > 0 {
		return own
	}
	return others
}

// nearKinds returns the kind that differs only in case, surrounding punctuation or a plural s. Failing that, it
// returns similar kinds by Cobra's edit distance. Full-width letters match their ASCII forms.
func nearKinds(kind string, served []sdk.Kind) []string {
	kind = strings.TrimFunc(norm.NFKC.String(kind), func(r rune) bool { return !unicode.IsLetter(r) })
	names := &cobra.Command{SuggestionsMinimumDistance: 2}
	for _, k := range served {
		if strings.EqualFold(k.Kind, kind) || strings.EqualFold(k.Kind+"s", kind) {
			return []string{k.Kind}
		}
		names.AddCommand(&cobra.Command{Use: k.Kind, Run: func(*cobra.Command, []string) {}})
	}
	out := names.SuggestionsFor(kind)
	slices.Sort(out)
	return slices.Compact(out)
}
