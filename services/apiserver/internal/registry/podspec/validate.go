// Package podspec defaults and validates the PodSpec of pods and templates, and lists its supported fields.
package podspec

import (
	"math"

	corev1 "k8s.io/api/core/v1"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry/container"
	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
	"github.com/musterhq/muster/services/apiserver/internal/registry/volume"
)

// ValidatePod checks a pod's spec.
func ValidatePod(obj *corev1.Pod) field.ErrorList {
	path := field.NewPath("spec")
	errs := Validate(&obj.Spec, path)
	errs = append(errs, volume.ValidateInPod(obj, path.Child("volumes"))...)
	// A template may name Windows, so that charts for mixed clusters install. A pod may not:
	// Pod Security exempts it from rules for Linux, and no node could run it anyway.
	if os := obj.Spec.OS; os != nil && os.Name == corev1.Windows {
		errs = append(errs, field.Forbidden(path.Child("os", "name"), supportedfields.NotSupported))
	}
	if _, mirror := obj.Annotations[corev1.MirrorPodAnnotationKey]; mirror && len(obj.Spec.ResourceClaims) > 0 {
		errs = append(errs, field.Forbidden(field.NewPath(""), "static pods do not support resource claims"))
	}
	if obj.Spec.NodeName != "" && len(obj.Spec.SchedulingGates) > 0 {
		errs = append(errs, field.Forbidden(path.Child("nodeName"), "cannot be set until all schedulingGates have been cleared"))
	}
	return errs
}

// Validate checks what pods and pod templates have in common.
func Validate(spec *corev1.PodSpec, path *field.Path) field.ErrorList {
	withoutEphemeral := *spec
	withoutEphemeral.EphemeralContainers = nil // They have a separate list of fields.
	errs := supportedfields.Check(&withoutEphemeral, fields, path)
	volumes, volumeErrs := volume.Validate(spec.Volumes, path.Child("volumes"))
	errs = append(errs, volumeErrs...)
	errs = append(errs, validateContainers(spec, volumes, path)...)
	errs = append(errs, validateVolumeUses(spec, path)...)
	errs = append(errs, validateClaims(spec, path)...)
	errs = append(errs, validators.OneOf(path.Child("restartPolicy"), spec.RestartPolicy,
		corev1.RestartPolicyAlways, corev1.RestartPolicyOnFailure, corev1.RestartPolicyNever)...)
	errs = append(errs, validators.OneOf(path.Child("dnsPolicy"), spec.DNSPolicy,
		corev1.DNSClusterFirstWithHostNet, corev1.DNSClusterFirst, corev1.DNSDefault, corev1.DNSNone)...)
	errs = append(errs, metav1validation.ValidateLabels(spec.NodeSelector, path.Child("nodeSelector"))...)
	errs = append(errs, validateSecurity(spec.SecurityContext, path.Child("securityContext"))...)
	errs = append(errs, validateDNSConfig(spec, path.Child("dnsConfig"))...)
	errs = append(errs, validateNames(spec, path)...)
	errs = append(errs, validateAffinity(spec.Affinity, path.Child("affinity"))...)
	errs = append(errs, validateTopologySpread(spec.TopologySpreadConstraints, path.Child("topologySpreadConstraints"))...)
	errs = append(errs, validateDeadline(spec.ActiveDeadlineSeconds, path.Child("activeDeadlineSeconds"))...)
	for i, g := range spec.ReadinessGates {
		p := path.Child("readinessGates").Index(i).Child("conditionType")
		errs = append(errs, validators.Invalid(p, string(g.ConditionType), validation.IsQualifiedName(string(g.ConditionType)))...)
	}
	errs = append(errs, validateSchedulingGates(spec.SchedulingGates, path.Child("schedulingGates"))...)
	if g := spec.SchedulingGroup; g != nil {
		name := ptr.Deref(g.PodGroupName, "")
		errs = append(errs, validators.Invalid(path.Child("schedulingGroup", "podGroupName"), name, validation.IsDNS1123Subdomain(name))...)
	}
	errs = append(errs, container.ValidateResources(&corev1.ResourceRequirements{Limits: spec.Overhead}, path.Child("overhead"))...)
	errs = append(errs, validateResources(spec, path.Child("resources"))...)
	errs = append(errs, validateValues(spec, path)...)
	errs = append(errs, validateWindows(spec, path)...)
	errs = append(errs, ValidateTolerations(spec.Tolerations, path.Child("tolerations"))...)
	return append(errs, validateHostAliases(spec.HostAliases, path.Child("hostAliases"))...)
}

func validateSchedulingGates(list []corev1.PodSchedulingGate, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	seen := map[string]bool{}
	for i, g := range list {
		errs = append(errs, validators.Invalid(path.Index(i), g.Name, validation.IsQualifiedName(g.Name))...)
		if seen[g.Name] {
			errs = append(errs, field.Duplicate(path.Index(i), g.Name))
		}
		seen[g.Name] = true
	}
	return errs
}

func validateDeadline(seconds *int64, path *field.Path) field.ErrorList {
	if seconds == nil || (*seconds >= 1 && *seconds <= math.MaxInt32) {
		return nil
	}
	return field.ErrorList{field.Invalid(path, *seconds, validation.InclusiveRangeError(1, math.MaxInt32))}
}

func validateNames(spec *corev1.PodSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if spec.ServiceAccountName != "" {
		errs = append(errs, validators.Invalid(path.Child("serviceAccountName"), spec.ServiceAccountName,
			apivalidation.ValidateServiceAccountName(spec.ServiceAccountName, false))...)
	}
	if spec.NodeName != "" {
		errs = append(errs, validators.Invalid(path.Child("nodeName"), spec.NodeName, apivalidation.NameIsDNSSubdomain(spec.NodeName, false))...)
	}
	if spec.RuntimeClassName != nil {
		errs = append(errs, validators.Invalid(path.Child("runtimeClassName"), *spec.RuntimeClassName, apivalidation.NameIsDNSSubdomain(*spec.RuntimeClassName, false))...)
	}
	errs = append(errs, validateHostnameOverride(spec, path.Child("hostnameOverride"))...)
	return append(errs, validateHostNames(spec, path)...)
}

// maxHostname is the length of the longest hostname that Linux accepts.
const maxHostname = 64

func validateHostnameOverride(spec *corev1.PodSpec, path *field.Path) field.ErrorList {
	name := spec.HostnameOverride
	if name == nil {
		return nil
	}
	var errs field.ErrorList
	if ptr.Deref(spec.SetHostnameAsFQDN, false) {
		errs = append(errs, field.Forbidden(path, "may not be specified when setHostnameAsFQDN is true"))
	}
	if spec.HostNetwork {
		errs = append(errs, field.Forbidden(path, "may not be specified when hostNetwork is true"))
	}
	if len(*name) > maxHostname {
		errs = append(errs, field.TooLong(path, *name, maxHostname))
	}
	return append(errs, validators.Invalid(path, *name, validation.IsDNS1123Subdomain(*name))...)
}

// validateHostNames checks the names that the pod has in DNS.
func validateHostNames(spec *corev1.PodSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if spec.Hostname != "" {
		errs = append(errs, validators.Invalid(path.Child("hostname"), spec.Hostname, validation.IsDNS1123Label(spec.Hostname))...)
	}
	if spec.Subdomain != "" {
		errs = append(errs, validators.Invalid(path.Child("subdomain"), spec.Subdomain, validation.IsDNS1123Label(spec.Subdomain))...)
	}
	return errs
}

func validateSecurity(sc *corev1.PodSecurityContext, path *field.Path) field.ErrorList {
	if sc == nil {
		return nil
	}
	errs := container.ValidateIDs(sc.RunAsUser, sc.RunAsGroup, path)
	if sc.FSGroup != nil {
		errs = append(errs, validators.Invalid(path.Child("fsGroup"), *sc.FSGroup, validation.IsValidGroupID(*sc.FSGroup))...)
	}
	if sc.FSGroupChangePolicy != nil {
		errs = append(errs, validators.OneOf(path.Child("fsGroupChangePolicy"), *sc.FSGroupChangePolicy,
			corev1.FSGroupChangeAlways, corev1.FSGroupChangeOnRootMismatch)...)
	}
	if p := sc.SELinuxChangePolicy; p != nil {
		errs = append(errs, validators.Among(path.Child("seLinuxChangePolicy"), *p, corev1.SELinuxChangePolicyMountOption, corev1.SELinuxChangePolicyRecursive)...)
	}
	errs = append(errs, container.ValidateSeccomp(sc.SeccompProfile, path.Child("seccompProfile"))...)
	errs = append(errs, container.ValidateAppArmor(sc.AppArmorProfile, path.Child("appArmorProfile"))...)
	for i, gid := range sc.SupplementalGroups {
		errs = append(errs, validators.Invalid(path.Child("supplementalGroups").Index(i), gid, validation.IsValidGroupID(gid))...)
	}
	return errs
}

func validateHostAliases(list []corev1.HostAlias, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	for i, a := range list {
		errs = append(errs, validation.IsValidIPForLegacyField(path.Index(i).Child("ip"), a.IP, true, nil)...)
		for j, name := range a.Hostnames {
			errs = append(errs, validators.Invalid(path.Index(i).Child("hostnames").Index(j), name, validation.IsDNS1123Subdomain(name))...)
		}
	}
	return errs
}

func validateContainers(spec *corev1.PodSpec, volumes map[string]bool, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if len(spec.Containers) == 0 {
		errs = append(errs, field.Required(path.Child("containers"), ""))
	}
	names, hostPorts := map[string]bool{}, map[string]bool{}
	for i := range spec.Containers {
		p := path.Child("containers").Index(i)
		errs = append(errs, container.Validate(&spec.Containers[i], names, volumes, p)...)
		errs = append(errs, container.ValidateResizePolicy(spec.Containers[i].ResizePolicy, spec.RestartPolicy, p.Child("resizePolicy"))...)
		errs = append(errs, container.ValidateRestart(&spec.Containers[i], p)...)
		errs = append(errs, container.ValidateBidirectional(&spec.Containers[i], p)...)
		errs = append(errs, container.ValidateHostPorts(spec.Containers[i].Ports, spec.HostNetwork, hostPorts, p.Child("ports"))...)
	}
	for i := range spec.InitContainers {
		p := path.Child("initContainers").Index(i)
		errs = append(errs, container.Validate(&spec.InitContainers[i], names, volumes, p)...)
		errs = append(errs, container.ValidateResizePolicy(spec.InitContainers[i].ResizePolicy, spec.RestartPolicy, p.Child("resizePolicy"))...)
		errs = append(errs, container.ValidateInit(&spec.InitContainers[i], p)...)
		// Init containers run one after the other, so they may share a port.
		errs = append(errs, container.ValidateHostPorts(spec.InitContainers[i].Ports, spec.HostNetwork, map[string]bool{}, p.Child("ports"))...)
	}
	return append(errs, validateEphemeral(spec, names, volumes, path.Child("ephemeralContainers"))...)
}
