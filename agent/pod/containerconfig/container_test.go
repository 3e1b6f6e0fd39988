package containerconfig

import (
	"maps"
	"reflect"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/pod/env"
	"github.com/musterhq/muster/agent/runtime"
)

func TestThePodsSpecTakesPrecedenceOverAPlugin(t *testing.T) {
	vars := &env.Variables{}
	_ = vars.Put("A", "pod")
	cfg := runtime.ContainerConfig{Annotations: map[string]string{"a": "pod"}, Mounts: []runtime.Mount{{Host: "/pod", Container: "/a"}}}
	edits := device.Edits{
		Env: map[string]string{"A": "plugin", "B": "plugin"}, Annotations: map[string]string{"a": "plugin", "b": "plugin"},
		Mounts:  []runtime.Mount{{Host: "/plugin", Container: "/a"}, {Host: "/plugin", Container: "/b"}},
		Devices: []runtime.Device{{Path: "/dev/a"}, {Path: "/dev/a"}}, CDIDevices: []string{"a", "a"},
	}
	want := runtime.ContainerConfig{
		Annotations: map[string]string{"a": "pod", "b": "plugin"},
		Mounts:      []runtime.Mount{{Host: "/pod", Container: "/a"}, {Host: "/plugin", Container: "/b"}},
		Devices:     []runtime.Device{{Path: "/dev/a"}}, CDIDevices: []string{"a"},
	}
	if err := applyEdits(edits, vars, &cfg); err != nil || !reflect.DeepEqual(cfg, want) || !slices.Equal(vars.List(), []string{"A=pod", "B=plugin"}) {
		t.Errorf("got %+v, %q, %v", cfg, vars.List(), err)
	}
}

func TestInterfaceSysctlsAreSeparated(t *testing.T) {
	pod := &corev1.Pod{}
	if own, ofInterface := Sysctls(pod); len(own)+len(ofInterface) > 0 {
		t.Errorf("none become %v and %v", own, ofInterface)
	}
	pod.Spec.SecurityContext = &corev1.PodSecurityContext{Sysctls: []corev1.Sysctl{
		{Name: "net.ipv4.conf.all.rp_filter", Value: "1"}, {Name: "net.ipv4.conf.eth0.rp_filter", Value: "2"},
		{Name: "net/ipv6/neigh/eth0/retrans_time_ms", Value: "3"}, {Name: "kernel.msgmax", Value: "4"},
	}}
	own, ofInterface := Sysctls(pod)
	if want := map[string]string{"net.ipv4.conf.all.rp_filter": "1", "kernel.msgmax": "4"}; !maps.Equal(own, want) {
		t.Errorf("the namespaces have %v", own)
	}
	if want := map[string]string{"net.ipv4.conf.eth0.rp_filter": "2", "net.ipv6.neigh.eth0.retrans_time_ms": "3"}; !maps.Equal(ofInterface, want) {
		t.Errorf("the device has %v", ofInterface)
	}
}
