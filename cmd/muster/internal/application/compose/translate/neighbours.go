package translate

import (
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"k8s.io/component-helpers/node/util/sysctl"
	"k8s.io/utils/ptr"
)

// isolate keeps a container out of the PID and IPC namespaces that only other services of its pod have asked for.
func (c *container) isolate() {
	if len(c.pod.members) == 1 {
		return
	}
	reference := types.ServicePrefix + c.service.Name
	sharesPID := c.spec.Pid != "" || c.pod.hasMember(func(s *service) bool { return s.Pid == reference })
	hasHostPID := c.pod.hasMember(func(s *service) bool { return s.Pid == "host" })
	hasInit := ptr.Deref(c.spec.Init, false)
	c.docker.PrivatePID = !sharesPID && (!hasInit || hasHostPID)
	usesPodPID := func(s *service) bool { return s != c.service && (s.Pid != "" || ptr.Deref(s.Init, false)) }
	switch {
	case hasHostPID && sharesPID && c.spec.Pid == "":
		c.warn(c.at, "the service sees the node's processes, because another service of its pod has pid: host")
	case !hasInit || sharesPID:
	case hasHostPID:
		c.warn(c.at.At("init"), "init has no effect, because another service of the pod has pid: host")
	case c.pod.hasMember(usesPodPID):
		c.warn(c.at.At("init"), "the services of one pod that have init or pid see each other's processes")
	}
	c.docker.PrivateIPC = !needsPodIPC(c.spec) && !c.pod.hasMember(func(s *service) bool { return s.Ipc == reference })
}

// needsPodIPC reports whether a container joins an IPC namespace, or has sysctls that apply to the pod's IPC namespace.
func needsPodIPC(spec *types.ContainerSpec) bool {
	for name := range spec.Sysctls {
		if namespace, _, _ := sysctl.GetNamespace(name); namespace == sysctl.IPCNamespace {
			return true
		}
	}
	return spec.Ipc == "host" || strings.HasPrefix(spec.Ipc, types.ServicePrefix)
}

func (p *pod) hasMember(matches func(*service) bool) bool {
	return slices.ContainsFunc(p.members, matches)
}

// warnOfNeighbours reports the settings that cannot be limited to one service of a pod.
func (t *translator) warnOfNeighbours(p *pod) {
	if len(p.members) == 1 {
		return
	}
	var names []string
	for _, s := range p.members {
		names = append(names, s.Name)
	}
	all := strings.Join(names, ", ")
	_, key := t.joined(p.members[1])
	t.warn(p.members[1].at.At(key),
		"the services %s share a pod: they wait for each other's dependencies, and a change recreates all", all)
	for _, s := range p.members {
		if len(s.PreStart) > 0 {
			t.warn(s.at.At("pre_start"), "the pre_start hooks delay all services of the pod (%s)", all)
		}
		class := ptr.Deref(p.Spec.RuntimeClassName, "")
		if class != "" && class != "nvidia" && class != s.Runtime { // NVIDIA's runtime changes only the containers with a GPU.
			t.warn(s.at, "the service also has the runtime %s, which applies to all services of the pod (%s)", class, all)
		}
	}
}
