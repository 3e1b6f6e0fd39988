package admission

import (
	"context"
	"fmt"
	"slices"

	"github.com/musterhq/muster/internal/process/badflag"
)

// These lists and plugins together name all of Kubernetes' admission plugins.
var (
	// elsewhere are enabled by default, and implemented outside the chain.
	elsewhere = []string{
		"NamespaceLifecycle", "StorageObjectInUseProtection",
		"MutatingAdmissionPolicy", "ValidatingAdmissionPolicy", "MutatingAdmissionWebhook", "ValidatingAdmissionWebhook",
	}
	// optIn are disabled by default. AlwaysAdmit does nothing, and NamespaceExists is a part of NamespaceLifecycle.
	optIn = []string{ownerReferencesPlugin, "AlwaysAdmit", "NamespaceExists"}
	// mandatory are a part of the transaction or of authorization.
	mandatory = []string{"ResourceQuota", "NodeRestriction", "CertificateApproval", "CertificateSigning", "ClusterTrustBundleAttest"}
	// missing are not implemented.
	missing = []string{
		"AlwaysDeny", "AlwaysPullImages", "DenyServiceExternalIPs", "EventRateLimit", "ExtendedResourceToleration", "ImagePolicyWebhook",
		"LimitPodHardAntiAffinityTopology", "NamespaceAutoProvision", "PodGroupProtection", "PodNodeSelector", "PodTolerationRestriction",
	}
)

// Selection changes which plugins run, by their names in Kubernetes. The zero value selects the default plugins.
type Selection struct{ Enabled, Disabled []string }

// Validate returns an error if Muster cannot run exactly the selected plugins.
func (s Selection) Validate() error {
	known := slices.Concat(elsewhere, optIn, mandatory, missing)
	for _, p := range plugins(Options{}) {
		known = append(known, p.name)
	}
	for _, name := range slices.Concat(s.Enabled, s.Disabled) {
		switch {
		case !slices.Contains(known, name):
			return fmt.Errorf("unknown admission plugin %q: use a name from kube-apiserver --help", name)
		case s.Disables(name) && slices.Contains(mandatory, name):
			return badflag.Errorf("disable-admission-plugins", "the admission plugin %s always applies: remove it from --disable-admission-plugins", name)
		case s.enables(name) && slices.Contains(missing, name):
			return badflag.Errorf("enable-admission-plugins", "the admission plugin %s is not implemented: remove it from --enable-admission-plugins, or use an admission policy", name)
		case name == "NamespaceExists" && s.enables(name) && s.Disables("NamespaceLifecycle"):
			return badflag.Errorf("disable-admission-plugins", "the admission plugin %s needs NamespaceLifecycle: remove NamespaceLifecycle from --disable-admission-plugins", name)
		}
	}
	return nil
}

// Disables reports whether a plugin must not run.
func (s Selection) Disables(name string) bool { return slices.Contains(s.Disabled, name) }

func (s Selection) enables(name string) bool {
	return slices.Contains(s.Enabled, name) && !s.Disables(name)
}

// Hook returns h without its disabled phases. Kubernetes has one plugin for each phase.
func (s Selection) Hook(h Hook, mutating, validating string) Hook {
	if s.Disables(mutating) {
		h = notMutating{h}
	}
	if s.Disables(validating) {
		h = notValidating{h}
	}
	return h
}

type notMutating struct{ Hook }

func (notMutating) Admit(context.Context, *Request) error { return nil }

type notValidating struct{ Hook }

func (notValidating) Check(context.Context, *Request) error { return nil }
