package pod_test

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
)

// describeMount returns the source, the options and the flags of a container's mount.
func (r *rig) describeMount(container, target string) string {
	cfg := r.runtime.Config("uid-a", container)
	i := slices.IndexFunc(cfg.Mounts, func(m runtime.Mount) bool { return m.Container == target })
	if i < 0 {
		return "none"
	}
	m := cfg.Mounts[i]
	switch {
	case m.Host == "":
		return fmt.Sprintf("tmpfs %q ro=%t", m.Options, m.ReadOnly)
	case m.Memory:
		return fmt.Sprintf("shared %q renew=%t %v privateIPC=%t", m.Options, m.Renew, m.SharedWith, cfg.PrivateIPC)
	}
	return m.Host
}

func TestTmpfsAndSharedMemory(t *testing.T) {
	const sized = `{"restart":{},"tmpfs":{"/dev/shm":"size=1g"}}`
	pod := func(options string) *corev1.Pod { return withOptions(simple("a"), options) }
	withSysctl := with(pod(`{"restart":{}}`), func(p *corev1.Pod) {
		p.Spec.SecurityContext = &corev1.PodSecurityContext{Sysctls: []corev1.Sysctl{{Name: "kernel.shm_rmid_forced", Value: "1"}}}
	})
	for _, c := range []struct {
		pod                     *corev1.Pod
		container, target, want string
	}{
		{pod(`{"tmpfs":{"/run":"rw,uid=1,ro"}}`), "main", "/run", `tmpfs "rw,uid=1,ro" ro=true`},
		{pod(sized), "main", "/dev/shm", `tmpfs "size=1g" ro=false`},
		{simple("a"), "main", "/dev/shm", `shared "" renew=false [] privateIPC=false`},
		{pod(`{"restart":{}}`), "main", "/dev/shm", `shared "" renew=true [] privateIPC=true`},
		{withSysctl, "main", "/dev/shm", `shared "" renew=true [] privateIPC=false`},
		{withNeighbour(pod(sized)), "main", "/dev/shm", `shared "size=1g" renew=true [neighbour] privateIPC=false`},
		{withNeighbour(pod(sized)), "neighbour", "/dev/shm", `shared "size=1g" renew=false [main] privateIPC=false`},
		{with(pod(`{"restart":{}}`), func(p *corev1.Pod) { p.Spec.HostIPC = true }), "main", "/dev/shm", "/dev/shm"},
	} {
		inBubble(t, busybox, func(t *testing.T, r *rig) {
			r.apply(c.pod)
			if got := r.describeMount(c.container, c.target); got != c.want {
				t.Errorf("%v: %s of %s is %s, want %s", c.pod.Annotations, c.target, c.container, got, c.want)
			}
		})
	}
}
