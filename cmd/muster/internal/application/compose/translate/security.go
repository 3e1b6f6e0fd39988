package translate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/component-helpers/node/util/sysctl"
	"k8s.io/pod-security-admission/policy"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// setSecurity sets only what differs from the defaults, which are Docker's.
func (c *container) setSecurity() {
	c.docker.User = c.spec.User
	c.docker.Groups = c.spec.GroupAdd
	for name, limit := range c.spec.Ulimits {
		if c.docker.Ulimits == nil {
			c.docker.Ulimits = map[string]dockercompat.Ulimit{}
		}
		c.docker.Ulimits[name] = dockercompat.Ulimit{
			Soft: int64(cmp.Or(limit.Single, limit.Soft)),
			Hard: int64(cmp.Or(limit.Single, limit.Hard)),
		}
	}
	var security corev1.SecurityContext
	if c.spec.Privileged {
		security.Privileged = new(true)
	}
	if c.spec.ReadOnly {
		security.ReadOnlyRootFilesystem = new(true)
	}
	added := capabilities(c.spec.CapAdd)
	dropped := capabilities(c.spec.CapDrop)
	if len(added)+len(dropped) > 0 {
		// In Docker, adding a capability takes precedence over dropping it.
		dropped = slices.DeleteFunc(dropped, func(name corev1.Capability) bool { return slices.Contains(added, name) })
		security.Capabilities = &corev1.Capabilities{Add: added, Drop: dropped}
	}
	for _, option := range c.spec.SecurityOpt {
		c.setSecurityOption(option, &security)
	}
	c.declareRestricted(&security)
	if security != (corev1.SecurityContext{}) {
		c.SecurityContext = &security
	}
	runtime := c.spec.Runtime
	switch {
	case runtime == "" || runtime == "runc" || runtime == "io.containerd.runc.v2":
	case len(validation.IsDNS1123Label(runtime)) == 0:
		c.pod.Spec.RuntimeClassName = &runtime
	default:
		c.reject(c.at.At("runtime"), "the runtime %s is not supported by this version of Muster; name a RuntimeClass", runtime)
	}
}

// declareRestricted adds the fields that the Pod Security level "restricted" requires, and for which Compose has no key, to a
// container that meets the level otherwise. They state what is already true.
func (c *container) declareRestricted(security *corev1.SecurityContext) {
	user, _, _ := strings.Cut(c.spec.User, ":")
	mayBeRoot := user == "root" || strings.Trim(user, "+-0") == ""
	dropsAll := security.Capabilities != nil && slices.Contains(security.Capabilities.Drop, "ALL")
	if mayBeRoot || !dropsAll || security.AllowPrivilegeEscalation == nil {
		return
	}
	security.RunAsNonRoot = new(true)
	if security.SeccompProfile == nil {
		security.SeccompProfile = &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}
	}
}

func capabilities(names []string) (list []corev1.Capability) {
	for _, name := range names {
		list = appendNew(list, corev1.Capability(strings.TrimPrefix(strings.ToUpper(name), "CAP_")))
	}
	return list
}

func (c *container) setSecurityOption(option string, security *corev1.SecurityContext) {
	at := c.at.At("security_opt", option)
	name, value, found := strings.Cut(option, "=")
	if !found {
		name, value, _ = strings.Cut(option, ":")
	}
	switch {
	case name == "no-new-privileges" && value == "false", name == "apparmor" && value == "docker-default":
	case name == "systempaths" && c.spec.Privileged:
	case name == "no-new-privileges" && !c.spec.Privileged:
		security.AllowPrivilegeEscalation = new(false)
	case name == "no-new-privileges", name == "label", strings.HasPrefix(name, "label:"):
		c.warn(at, "security_opt %s has no effect", option)
	case name == "seccomp" && value == "unconfined":
		security.SeccompProfile = &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeUnconfined}
	case name == "seccomp" && value == "builtin":
		security.SeccompProfile = &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}
	case name == "apparmor" && value == "unconfined":
		security.AppArmorProfile = &corev1.AppArmorProfile{Type: corev1.AppArmorProfileTypeUnconfined}
	case name == "apparmor" && value != "":
		security.AppArmorProfile = &corev1.AppArmorProfile{Type: corev1.AppArmorProfileTypeLocalhost, LocalhostProfile: &value}
	default:
		c.reject(at, "security_opt %s is not supported by this version of Muster; remove it", option)
	}
}

func (c *container) setNamespaces() {
	pod := &c.pod.Spec
	namespaces := []struct {
		key, mode string
		honoured  bool
	}{
		{"pid", c.spec.Pid, c.spec.Pid == "host"},
		{"ipc", c.spec.Ipc, slices.Contains([]string{"host", "private", "shareable"}, c.spec.Ipc)},
		{"uts", c.spec.Uts, c.spec.Uts == "host" && pod.HostNetwork},
		{"cgroup", c.spec.Cgroup, c.spec.Cgroup == "private" || (c.spec.Cgroup == "host" && c.spec.Privileged)},
		{"userns_mode", c.spec.UserNSMode, c.spec.UserNSMode == "host"},
	}
	for _, namespace := range namespaces {
		other := c.byName[strings.TrimPrefix(namespace.mode, types.ServicePrefix)]
		inThisPod := strings.HasPrefix(namespace.mode, types.ServicePrefix) && other != nil && other.pod == c.pod
		if namespace.mode != "" && !namespace.honoured && !inThisPod {
			c.reject(c.at.At(namespace.key), "%s: %s is not supported by this version of Muster; remove it", namespace.key, namespace.mode)
		}
	}
	pod.HostPID = pod.HostPID || c.spec.Pid == "host"
	pod.HostIPC = pod.HostIPC || c.spec.Ipc == "host"
	// A shared PID namespace has an init process that reaps zombies, and so has the host's.
	if pod.HostPID {
		pod.ShareProcessNamespace = nil
	} else if ptr.Deref(c.spec.Init, false) || c.spec.Pid != "" {
		pod.ShareProcessNamespace = new(true)
	}
}

func (c *container) setSysctls() {
	pod := &c.pod.Spec
	for _, name := range sortedKeys(c.spec.Sysctls) {
		at := c.at.At("sysctls", name)
		setting := corev1.Sysctl{Name: name, Value: c.spec.Sysctls[name]}
		namespace, dotted, _ := sysctl.GetNamespace(name)
		switch {
		case namespace == sysctl.UnknownNamespace,
			namespace == sysctl.UserNamespace,
			dockercompat.IsMachineSysctl(dotted),
			namespace == sysctl.NetNamespace && pod.HostNetwork,
			namespace == sysctl.IPCNamespace && pod.HostIPC:
			c.reject(at, "the sysctl %s applies to the whole machine; remove it, and set it on the nodes", name)
		case dockercompat.AllowsSysctl(dotted):
		case !isSafe(setting):
			c.warn(at, "the sysctl %s needs nodes with the setting allowed-unsafe-sysctls: %[1]s", name)
		}
		pod.SecurityContext = cmp.Or(pod.SecurityContext, &corev1.PodSecurityContext{})
		pod.SecurityContext.Sysctls = appendNew(pod.SecurityContext.Sysctls, setting)
	}
}

// isSafe reports whether Kubernetes allows a sysctl by default.
func isSafe(setting corev1.Sysctl) bool {
	versions := policy.CheckSysctls().Versions
	spec := &corev1.PodSpec{SecurityContext: &corev1.PodSecurityContext{Sysctls: []corev1.Sysctl{setting}}}
	return versions[len(versions)-1].CheckPod(nil, spec).Allowed
}
