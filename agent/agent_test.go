package agent

import (
	"context"
	"errors"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/fake"
	"github.com/musterhq/muster/internal/security/pki"
)

// config is the least that an agent needs to be told.
func config(t *testing.T) Config {
	return Config{
		NodeName: "n1", NodeIP: netip.MustParseAddr("192.0.2.1"), DataDir: filepath.Join(t.TempDir(), "data"),
		Servers: []string{"192.0.2.9:6442"}, KeyPair: new(pki.KeyPair), Runtime: fake.New(),
	}
}

func TestConfigDefaults(t *testing.T) {
	c := config(t)
	c.CgroupParent = "/mine"
	if err := c.complete(); err != nil {
		t.Fatal(err)
	}
	for name, got := range map[string][2]string{
		"gossip":         {c.GossipListen, "192.0.2.1:7946"},
		"runtime":        {c.RuntimeName, "containerd"},
		"cgroup":         {c.CgroupParent, "/mine"},
		"domain":         {c.ClusterDomain, "cluster.local"},
		"DNS":            {c.ClusterDNS.String(), "10.96.0.10"},
		"service range":  {c.ServiceCIDR.String(), "10.96.0.0/12"},
		"pod range":      {c.ClusterCIDR.String(), "10.244.0.0/16"},
		"data directory": {filepath.Base(c.DataDir), "data"},
	} {
		if got[0] != got[1] {
			t.Errorf("%s: %s, want %s", name, got[0], got[1])
		}
	}
	if matches, err := filepath.Glob(c.DataDir); err != nil || len(matches) != 1 {
		t.Errorf("the data directory was not made: %v", err)
	}
}

func TestConfigIsRefused(t *testing.T) {
	for want, spoil := range map[string]func(*Config){
		"node name, node address, key pair, runtime and servers are required": func(c *Config) { c.Servers = nil },
		`data directory "data" is not absolute`:                               func(c *Config) { c.DataDir = "data" },
	} {
		c := config(t)
		spoil(&c)
		if _, err := New(c); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// stub is a runtime that knows one pod, or fails.
type stub struct {
	runtime.Runtime
	pod runtime.Pod
	err error
}

// Pod implements runtime.Runtime.
func (s stub) Pod(context.Context, string) (runtime.Pod, error) { return s.pod, s.err }

// While a container waits for its restart, the previous instance is the one that has just ended.
func TestLogOfThePreviousInstance(t *testing.T) {
	c := config(t)
	if err := c.complete(); err != nil {
		t.Fatal(err)
	}
	c.Runtime = stub{pod: runtime.Pod{Containers: []runtime.Container{{ID: "a", LogPath: "/logs/0.log"}, {ID: "b", LogPath: "/logs/1.log"}}}}
	r := logReader{runtime: c.Runtime, runtimeName: c.RuntimeName}
	for ended, want := range map[string]string{"a": "/logs/0.log", "b": "/logs/1.log"} {
		p := &corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "main", LastTerminationState: corev1.ContainerState{
			Terminated: &corev1.ContainerStateTerminated{ContainerID: "containerd://" + ended}}}}}}
		if got, err := r.path(t.Context(), p, "main", true); err != nil || got != want {
			t.Errorf("%s ended last: %s, %v, want %s", ended, got, err, want)
		}
	}
}

func TestLogEnded(t *testing.T) {
	pod := runtime.Pod{Containers: []runtime.Container{
		{LogPath: "/logs/0.log", State: runtime.Exited}, {LogPath: "/logs/1.log", State: runtime.Running},
	}}
	for _, tc := range []struct {
		name, path string
		runtime    stub
		want       bool
	}{
		{"it exited", "/logs/0.log", stub{pod: pod}, true},
		{"it runs", "/logs/1.log", stub{pod: pod}, false},
		{"it was removed", "/logs/2.log", stub{pod: pod}, true},
		{"its pod was removed", "/logs/1.log", stub{err: runtime.ErrNotFound}, true},
		{"the runtime is away", "/logs/1.log", stub{err: errors.New("connection refused")}, false},
	} {
		r := logReader{runtime: tc.runtime}
		if got := r.ended(t.Context(), "uid", tc.path); got != tc.want {
			t.Errorf("%s: ended %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestLogsAreSentInChunks(t *testing.T) {
	line := strings.Repeat("x", 2*maxLogChunk) + "y"
	for _, tc := range []struct {
		name       string
		room, want int // messages, bytes
		broken     bool
	}{{"whole", 10, len(line), false}, {"broken", 1, maxLogChunk, true}} {
		var sent []string
		n, err := chunkWriter(func(b []byte) error {
			if len(sent) == tc.room {
				return errors.New("broken")
			}
			sent = append(sent, string(b))
			return nil
		}).Write([]byte(line))
		if n != tc.want || (err != nil) != tc.broken || strings.Join(sent, "") != line[:tc.want] {
			t.Errorf("%s: wrote %d of %d in %d messages: %v", tc.name, n, len(line), len(sent), err)
		}
	}
}
