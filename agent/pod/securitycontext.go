package pod

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
)

// applySecurityContext applies the security contexts. The container's overrides the pod's.
func (w *worker) applySecurityContext(pod *corev1.Pod, c *corev1.Container, img runtime.Image, cfg *runtime.ContainerConfig) error {
	psc, sc := pod.Spec.SecurityContext, c.SecurityContext
	if psc == nil {
		psc = &corev1.PodSecurityContext{}
	}
	if sc == nil {
		sc = &corev1.SecurityContext{}
	}
	user := &runtime.User{UID: first(sc.RunAsUser, psc.RunAsUser), GID: first(sc.RunAsGroup, psc.RunAsGroup)}
	user.ExtraGroups = append(user.ExtraGroups, psc.SupplementalGroups...)
	if psc.FSGroup != nil {
		user.ExtraGroups = append(user.ExtraGroups, *psc.FSGroup)
	}
	for _, group := range w.cfg.Volumes.Groups(w.UID) {
		if !slices.Contains(user.ExtraGroups, group) {
			user.ExtraGroups = append(user.ExtraGroups, group)
		}
	}
	if p := psc.SupplementalGroupsPolicy; p != nil {
		user.OnlyExtraGroups = *p == corev1.SupplementalGroupsPolicyStrict
	}
	if user.UID != nil || user.GID != nil || len(user.ExtraGroups) > 0 || user.OnlyExtraGroups {
		cfg.User = user
	}
	if isTrue(first(sc.RunAsNonRoot, psc.RunAsNonRoot)) {
		if err := nonRoot(pod, c, user.UID, img.User); err != nil {
			return err
		}
	}
	cfg.Privileged = isTrue(sc.Privileged)
	cfg.ReadOnlyRoot = isTrue(sc.ReadOnlyRootFilesystem)
	cfg.NoNewPrivs = sc.AllowPrivilegeEscalation != nil && !*sc.AllowPrivilegeEscalation
	if sc.Capabilities != nil {
		cfg.AddCaps, cfg.DropCaps = capabilities(sc.Capabilities.Add), capabilities(sc.Capabilities.Drop)
	}
	cfg.UnmaskedProc = sc.ProcMount != nil && *sc.ProcMount == corev1.UnmaskedProcMount
	var err error
	cfg.Seccomp, err = w.seccomp(first(sc.SeccompProfile, psc.SeccompProfile))
	return err
}

// seccomp converts a profile to the runtime's format.
func (w *worker) seccomp(p *corev1.SeccompProfile) (string, error) {
	switch {
	case p == nil, p.Type == corev1.SeccompProfileTypeRuntimeDefault:
		return "", nil
	case p.Type == corev1.SeccompProfileTypeUnconfined:
		return runtime.SeccompUnconfined, nil
	case p.LocalhostProfile == nil || !filepath.IsLocal(*p.LocalhostProfile):
		return "", errors.New("a seccomp profile of type Localhost requires the relative path of a file in " + w.cfg.SeccompDir)
	}
	return filepath.Join(w.cfg.SeccompDir, *p.LocalhostProfile), nil
}

func first[T any](a, b *T) *T {
	if a != nil {
		return a
	}
	return b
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
	where := fmt.Sprintf(`pod: "%s_%s(%s)", container: %s`, pod.Name, pod.Namespace, pod.UID, c.Name)
	if uid != nil {
		if *uid == 0 {
			return fmt.Errorf("container's runAsUser breaks non-root policy (%s)", where)
		}
		return nil
	}
	user, _, _ := strings.Cut(imageUser, ":")
	number, err := strconv.Atoi(user) // Parse as containerd does: 00, +0 and -0 are root too.
	if user == "" || err == nil && number == 0 {
		return fmt.Errorf("container has runAsNonRoot and image will run as root (%s)", where)
	}
	if err != nil {
		return fmt.Errorf("container has runAsNonRoot and image has non-numeric user (%s), cannot verify user is non-root (%s)", user, where)
	}
	return nil
}
