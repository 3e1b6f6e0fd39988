package containerconfig

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/finding"
)

// applySecurityContext applies the security contexts. The container's overrides the pod's.
func (b *Builder) applySecurityContext(pod *corev1.Pod, c *corev1.Container, img runtime.Image, options dockercompat.Options,
	cfg *runtime.ContainerConfig) error {
	psc := cmp.Or(pod.Spec.SecurityContext, &corev1.PodSecurityContext{})
	sc := cmp.Or(c.SecurityContext, &corev1.SecurityContext{})
	user := &runtime.User{UID: cmp.Or(sc.RunAsUser, psc.RunAsUser), GID: cmp.Or(sc.RunAsGroup, psc.RunAsGroup)}
	user.ExtraGroups = append(user.ExtraGroups, psc.SupplementalGroups...)
	if psc.FSGroup != nil {
		user.ExtraGroups = append(user.ExtraGroups, *psc.FSGroup)
	}
	for _, group := range b.Volumes.Groups(b.UID) {
		if !slices.Contains(user.ExtraGroups, group) {
			user.ExtraGroups = append(user.ExtraGroups, group)
		}
	}
	user.OnlyExtraGroups = ptr.Deref(psc.SupplementalGroupsPolicy, "") == corev1.SupplementalGroupsPolicyStrict
	user.Name, user.GroupNames = options.User, options.Groups
	if user.UID != nil || user.GID != nil || len(user.ExtraGroups) > 0 || user.OnlyExtraGroups || user.Name != "" || len(user.GroupNames) > 0 {
		cfg.User = user
	}
	mustNotBeRoot := ptr.Deref(cmp.Or(sc.RunAsNonRoot, psc.RunAsNonRoot), false)
	if user.Name != "" {
		user.NonRoot = mustNotBeRoot // Only the runtime can resolve the name.
	} else if mustNotBeRoot {
		if err := nonRoot(pod, c, user.UID, img.User); err != nil {
			return err
		}
	}
	cfg.Privileged = ptr.Deref(sc.Privileged, false)
	cfg.ReadOnlyRoot = ptr.Deref(sc.ReadOnlyRootFilesystem, false)
	cfg.NoNewPrivs = sc.AllowPrivilegeEscalation != nil && !*sc.AllowPrivilegeEscalation
	if sc.Capabilities != nil {
		cfg.AddCaps, cfg.DropCaps = capabilities(sc.Capabilities.Add), capabilities(sc.Capabilities.Drop)
	}
	cfg.UnmaskedProc = sc.ProcMount != nil && *sc.ProcMount == corev1.UnmaskedProcMount
	var err error
	cfg.Seccomp, err = b.seccomp(cmp.Or(sc.SeccompProfile, psc.SeccompProfile))
	return err
}

// seccomp converts a profile to the runtime's format.
func (b *Builder) seccomp(p *corev1.SeccompProfile) (string, error) {
	switch {
	case p == nil && b.NoSeccompDefault != nil && b.NoSeccompDefault():
		return runtime.SeccompUnconfined, nil
	case p == nil, p.Type == corev1.SeccompProfileTypeRuntimeDefault:
		return "", nil
	case p.Type == corev1.SeccompProfileTypeUnconfined:
		return runtime.SeccompUnconfined, nil
	case p.LocalhostProfile == nil || !filepath.IsLocal(*p.LocalhostProfile):
		return "", errors.New("a seccomp profile of type Localhost requires the relative path of a file in " + b.SeccompDir)
	}
	return filepath.Join(b.SeccompDir, *p.LocalhostProfile), nil
}

func capabilities(list []corev1.Capability) []string {
	var out []string
	for _, c := range list {
		out = append(out, strings.TrimPrefix(strings.ToUpper(string(c)), "CAP_"))
	}
	return out
}

// nonRoot rejects a container that would run as root, with kubelet's messages.
func nonRoot(pod *corev1.Pod, c *corev1.Container, uid *int64, imageUser string) error {
	reject := func(detail string) error {
		f := finding.Finding{Code: finding.InvalidConfig, Args: finding.Args{Fault: finding.RunsAsRoot, Detail: detail}}
		return f.Errorf(`%s (pod: "%s_%s(%s)", container: %s)`, detail, pod.Name, pod.Namespace, pod.UID, c.Name)
	}
	if uid != nil {
		if *uid == 0 {
			return reject("container's runAsUser breaks non-root policy")
		}
		return nil
	}
	user, _, _ := strings.Cut(imageUser, ":")
	number, err := strconv.Atoi(user) // Parse as containerd does: 00, +0 and -0 are root too.
	if user == "" || (err == nil && number == 0) {
		return reject("container has runAsNonRoot and image will run as root")
	}
	if err != nil {
		return reject(fmt.Sprintf("container has runAsNonRoot and image has non-numeric user (%s), cannot verify user is non-root", user))
	}
	return nil
}

// appArmorProfile returns a container's profile in the runtime's format, or "". As in Kubernetes, the
// container's field takes precedence, then the deprecated annotation, then the pod's field.
func appArmorProfile(pod *corev1.Pod, c *corev1.Container) string {
	if sc := c.SecurityContext; sc != nil && sc.AppArmorProfile != nil {
		return appArmorName(sc.AppArmorProfile)
	}
	if name := pod.Annotations[corev1.DeprecatedAppArmorBetaContainerAnnotationKeyPrefix+c.Name]; name != "" {
		return name
	}
	if sc := pod.Spec.SecurityContext; sc != nil && sc.AppArmorProfile != nil {
		return appArmorName(sc.AppArmorProfile)
	}
	return ""
}

// NeedsAppArmor reports whether any container requests a profile.
func NeedsAppArmor(pod *corev1.Pod) bool {
	for _, list := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			if name := appArmorProfile(pod, &list[i]); name != "" && name != runtime.AppArmorUnconfined {
				return true
			}
		}
	}
	return false
}

func appArmorName(p *corev1.AppArmorProfile) string {
	switch p.Type {
	case corev1.AppArmorProfileTypeRuntimeDefault:
		return runtime.AppArmorDefault
	case corev1.AppArmorProfileTypeUnconfined:
		return runtime.AppArmorUnconfined
	case corev1.AppArmorProfileTypeLocalhost:
		if p.LocalhostProfile != nil {
			return runtime.AppArmorLocalhost + *p.LocalhostProfile
		}
	}
	return string(p.Type)
}

// warnOfSELinuxLabel records an event if a container requests a label, because containers get none. Without
// SELinux, seLinuxOptions have no effect in Kubernetes either.
func (b *Builder) warnOfSELinuxLabel(pod *corev1.Pod, c *corev1.Container) {
	if b.SELinux && requestsLabel(pod, c) {
		b.Event(pod, corev1.EventTypeWarning, "SELinuxOptionsIgnored",
			"Container %s runs without the SELinux label in its seLinuxOptions, because Muster does not label containers", c.Name)
	}
}

// requestsLabel is false for empty options, which many charts set. A container's options replace the pod's.
func requestsLabel(pod *corev1.Pod, c *corev1.Container) bool {
	var options *corev1.SELinuxOptions
	if pod.Spec.SecurityContext != nil {
		options = pod.Spec.SecurityContext.SELinuxOptions
	}
	if c.SecurityContext != nil && c.SecurityContext.SELinuxOptions != nil {
		options = c.SecurityContext.SELinuxOptions
	}
	return options != nil && *options != corev1.SELinuxOptions{}
}
