//go:build root

package cni_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/network/cni"
	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/internal/testing/poll"
)

// bridged is a network of the reference plugins. The last one is for what follows them.
const bridged = `{"cniVersion": "1.1.0", "name": "pods", "plugins": [
	{"type": "bridge", "bridge": "cni0", "isGateway": true, "hairpinMode": true, "capabilities": {"ipRanges": true},
	 "ipam": {"type": "host-local", "dataDir": "%s", "routes": [{"dst": "0.0.0.0/0"}, {"dst": "::/0"}]}},
	{"type": "portmap", "backend": "nftables", "capabilities": {"portMappings": true}}%s]}`

// machine is a node whose network namespace is the test's own.
type machine struct {
	*testing.T
	*nettest.Namespace
	dir string
	net *cni.Network
}

// referencePlugins returns the directory with the reference plugins. The test cannot download
// them itself, because it runs without a route to the outside.
func referencePlugins(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs("../../../build/cni")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"bridge", "host-local", "portmap"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			t.Fatalf("%v: make test-kernel builds the reference plugins", err)
		}
	}
	return dir
}

func newMachine(t *testing.T, plugins string) *machine {
	t.Helper()
	m := &machine{T: t, Namespace: nettest.New(t, "node"), dir: t.TempDir()}
	t.Cleanup(func() { // Or the directory could not be removed.
		pins, _ := filepath.Glob(filepath.Join(m.dir, "netns", "*"))
		for _, pin := range pins {
			_ = unix.Unmount(pin, unix.MNT_DETACH)
		}
	})
	m.configure("")
	m.start(plugins)
	return m
}

// configure has another plugin follow the reference ones.
func (m *machine) configure(last string) {
	m.Helper()
	m.write("net.d/10-pods.conflist", fmt.Sprintf(bridged, filepath.Join(m.dir, "reserved"), last), 0o600)
}

func (m *machine) write(name, content string, mode os.FileMode) {
	m.Helper()
	file := filepath.Join(m.dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		m.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(content), mode); err != nil {
		m.Fatal(err)
	}
}

// start is a new agent, which knows nothing but what is on disk.
func (m *machine) start(plugins string) {
	m.Helper()
	net, err := cni.New(cni.Config{
		Dir: filepath.Join(m.dir, "net.d"), PluginDirs: []string{filepath.Join(m.dir, "bin"), plugins}, StateDir: filepath.Join(m.dir, "state"), Namespaces: filepath.Join(m.dir, "netns"),
		PodRanges: []netip.Prefix{netip.MustParsePrefix("10.244.7.0/24"), netip.MustParsePrefix("fd00:10:244:7::/64")},
		Pod: func(uid string) *corev1.Pod {
			return &corev1.Pod{Namespace: "default", Name: uid, UID: types.UID(uid), Spec: corev1.PodSpec{
				Containers: []corev1.Container{{Ports: []corev1.ContainerPort{{ContainerPort: 80, HostPort: map[string]int32{"web": 8080}[uid]}}}}}}
		},
		Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		m.Fatal(err)
	}
	m.net = net
}

func (m *machine) attach(ctx context.Context, uid string, pod *nettest.Namespace) (addresses []netip.Addr, err error) {
	err = m.Try(func() error {
		addresses, err = m.net.Attach(ctx, uid, pod.Path(), map[string]string{"net.ipv4.conf.eth0.forwarding": "1"})
		return err
	})
	return addresses, err
}

func (m *machine) mustAttach(uid string, pod *nettest.Namespace) []netip.Addr {
	m.Helper()
	addresses, err := m.attach(m.Context(), uid, pod)
	if err != nil || len(addresses) != 2 || !addresses[0].Is4() || !addresses[1].Is6() {
		m.Fatalf("attach %s: %v, %v", uid, addresses, err)
	}
	return addresses
}

func (m *machine) detach(uid string) {
	m.Helper()
	m.Do(m.T, func() error { return m.net.Detach(m.Context(), uid, "") })
}

// left lists what pods have on the machine: devices, reserved addresses, records, namespaces.
func (m *machine) left() []string {
	m.Helper()
	var out []string
	m.Do(m.T, func() error {
		links, err := netlink.LinkList()
		for _, l := range links {
			if l.Type() == "veth" {
				out = append(out, l.Attrs().Name)
			}
		}
		return err
	})
	for _, pattern := range []string{"reserved/pods/*.*", "reserved/pods/*:*", "state/*/*", "netns/*"} {
		files, err := filepath.Glob(filepath.Join(m.dir, pattern))
		if err != nil {
			m.Fatal(err)
		}
		for _, f := range files {
			if !strings.Contains(filepath.Base(f), "last_reserved") {
				out = append(out, f)
			}
		}
	}
	return out
}

func TestReferencePlugins(t *testing.T) {
	plugins := referencePlugins(t)
	t.Run("pods come and go", func(t *testing.T) { comeAndGo(t, plugins) })
	t.Run("half an attachment", func(t *testing.T) { halfAnAttachment(t, plugins) })
}

func comeAndGo(t *testing.T, plugins string) {
	m := newMachine(t, plugins)
	web, client := nettest.New(t, "web"), nettest.New(t, "client")
	addresses := m.mustAttach("web", web)
	m.mustAttach("client", client)
	for _, a := range addresses {
		web.Serve(t, netip.AddrPortFrom(a, 80))
	}
	reaches := func(from *nettest.Namespace, to netip.AddrPort) {
		t.Helper()
		conn, err := from.Dial("tcp", to, poll.Limit)
		if err != nil {
			t.Errorf("%s does not reach %s: %v", from.Name, to, err)
			return
		}
		_ = conn.Close()
	}
	for _, a := range addresses {
		reaches(client, netip.AddrPortFrom(a, 80))
	}
	reaches(m.Namespace, netip.MustParseAddrPort("10.244.7.1:8080"))
	if !m.net.MapsHostPorts("web") {
		t.Error("the agent would lead host ports, too")
	}
	if unguarded, _ := m.net.PolicyTargets(); len(unguarded) != 2 {
		t.Errorf("policies would be enforced for %v only", unguarded)
	}

	// The next agent finds the pod as it is, also while the plugins are being replaced.
	m.start("/nonexistent")
	if again := m.mustAttach("web", web); !slices.Equal(again, addresses) {
		t.Errorf("web has %v, had %v", again, addresses)
	}
	m.start(plugins)
	reaches(client, netip.AddrPortFrom(addresses[0], 80))

	// The same pod in a new sandbox; then its namespace is gone before it is detached.
	t.Run("in a new sandbox", func(t *testing.T) { m.mustAttach("web", nettest.New(t, "web")) })
	if err := unix.Unmount(filepath.Join(m.dir, "netns", "cni-web"), unix.MNT_DETACH); err != nil {
		t.Fatal(err)
	}
	m.start(plugins)
	for _, uid := range []string{"web", "client", "client"} {
		m.detach(uid)
	}
	poll.NoError(t, func() error { // The kernel removes a namespace's interfaces asynchronously.
		if left := m.left(); len(left) > 0 {
			return fmt.Errorf("left after the last pod: %q", left)
		}
		return nil
	})
}

// What the plugins did before one of them fails, or before the agent ends, is taken back.
func halfAnAttachment(t *testing.T, plugins string) {
	m := newMachine(t, plugins)
	pod := nettest.New(t, "pod")
	m.configure(`, {"type": "last"}`)
	m.write("bin/last", `#!/bin/sh
[ "$CNI_COMMAND" != ADD ] || { echo '{"code": 100, "msg": "no identity for the pod", "details": "the daemon is away"}'; exit 1; }
`, 0o700)
	_, err := m.attach(t.Context(), "pod", pod)
	if err == nil || !strings.Contains(err.Error(), `type="last"`) || !strings.Contains(err.Error(), "no identity for the pod; the daemon is away") {
		t.Errorf("the plugin's words are lost: %v", err)
	}
	if left := m.left(); len(left) > 0 {
		t.Errorf("left of a pod that was not attached: %q", left)
	}

	// A mistake that is mended, or another plugin, gives the pod its network after all.
	m.write("bin/last", "#!/bin/sh\necho '{\"code\": 1, \"msg\": \"incompatible\"}'; exit 1\n", 0o700)
	if _, err := m.attach(t.Context(), "pod", pod); err == nil {
		t.Fatal("attached by a plugin that fails")
	}
	m.configure("")
	m.mustAttach("pod", pod)
	m.detach("pod")
	if left := m.left(); len(left) > 0 {
		t.Errorf("left by another plugin: %q", left)
	}

	m.configure(`, {"type": "last"}`)
	reached := filepath.Join(m.dir, "reached")
	m.write("bin/last", "#!/bin/sh\n[ $CNI_COMMAND != ADD ] || { touch "+reached+"; sleep 600; }\n", 0o700)
	ctx, end := context.WithCancel(t.Context())
	defer end()
	go func() {
		defer end()
		_ = poll.Until(ctx, func() error { _, err := os.Stat(reached); return err })
	}()
	if _, err := m.attach(ctx, "pod", pod); err == nil {
		t.Fatal("attached by a plugin that never ended")
	}
	if len(m.left()) == 0 {
		t.Fatal("nothing is left, so this test shows nothing")
	}
	m.start(plugins)
	m.Do(t, func() error { return m.net.DetachAll(t.Context()) })
	if left := m.left(); len(left) > 0 {
		t.Errorf("the next agent left %q", left)
	}
}
