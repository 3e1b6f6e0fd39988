package podspec

import (
	"cmp"
	"iter"
	"regexp"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

const maxCredentialSpec = 64 << 10 // bytes

// windowsUser matches USER and DOMAIN\USER.
var windowsUser = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([^\\/:*?"<>|[:cntrl:]]{1,255}\\)?[^"/\\:;|=,+*?<>@\[\][:cntrl:]]{1,104}$`)
})

// windowsOptions yields the Windows options of the pod, and then those of its containers.
func windowsOptions(spec *corev1.PodSpec, path *field.Path) iter.Seq2[*corev1.WindowsSecurityContextOptions, *field.Path] {
	return func(yield func(*corev1.WindowsSecurityContextOptions, *field.Path) bool) {
		if sc := spec.SecurityContext; sc != nil && sc.WindowsOptions != nil && !yield(sc.WindowsOptions, path.Child("securityContext", "windowsOptions")) {
			return
		}
		for c, p := range containers(spec, path) {
			if sc := c.SecurityContext; sc != nil && sc.WindowsOptions != nil && !yield(sc.WindowsOptions, p.Child("securityContext", "windowsOptions")) {
				return
			}
		}
	}
}

// validateWindows checks the options for Windows. Linux nodes ignore them, as kubelet does.
func validateWindows(spec *corev1.PodSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	hostProcess := false
	for o, p := range windowsOptions(spec, path) {
		hostProcess = hostProcess || ptr.Deref(o.HostProcess, false)
		if spec.OS != nil && spec.OS.Name == corev1.Linux {
			errs = append(errs, field.Forbidden(p, "windows options cannot be set for a linux pod"))
		}
		if name := o.GMSACredentialSpecName; name != nil {
			errs = append(errs, validators.Invalid(p.Child("gmsaCredentialSpecName"), *name, validation.IsDNS1123Subdomain(*name))...)
		}
		if s := o.GMSACredentialSpec; s != nil && (*s == "" || len(*s) > maxCredentialSpec) {
			errs = append(errs, field.Invalid(p.Child("gmsaCredentialSpec"), field.OmitValueType{}, "must be between 1 byte and 64 KiB long"))
		}
		if name := o.RunAsUserName; name != nil && !windowsUser().MatchString(*name) {
			errs = append(errs, field.Invalid(p.Child("runAsUserName"), *name, `must be a Windows user name of the form USER or DOMAIN\USER`))
		}
	}
	if hostProcess {
		errs = append(errs, validateHostProcess(spec, path)...)
	}
	return errs
}

// validateHostProcess checks a pod spec that sets hostProcess somewhere.
func validateHostProcess(spec *corev1.PodSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	var ofPod *bool
	if sc := spec.SecurityContext; sc != nil && sc.WindowsOptions != nil {
		ofPod = sc.WindowsOptions.HostProcess
	}
	all := ptr.Deref(ofPod, true)
	for c := range containers(spec, path) {
		effective := ofPod
		if sc := c.SecurityContext; sc != nil && sc.WindowsOptions != nil {
			effective = cmp.Or(sc.WindowsOptions.HostProcess, ofPod)
		}
		all = all && ptr.Deref(effective, false)
	}
	if !all {
		errs = append(errs, field.Invalid(path, "", "If pod contains any hostProcess containers then all containers must be HostProcess containers"))
	}
	if !spec.HostNetwork {
		errs = append(errs, field.Invalid(path.Child("hostNetwork"), false, "hostNetwork must be true if pod contains any hostProcess containers"))
	}
	return errs
}
