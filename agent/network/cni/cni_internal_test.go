package cni

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	types100 "github.com/containernetworking/cni/pkg/types/100"
	corev1 "k8s.io/api/core/v1"
)

func TestFirstConfigurationIsUsed(t *testing.T) {
	const flannel = `{"name": "cbr0", "cniVersion": "0.3.1", "plugins": [{"type": "flannel"}, {"type": "portmap", "capabilities": {"portMappings": true}}]}`
	for name, tc := range map[string]struct {
		files              map[string]string
		want               string // its plugins, or the error
		guarded, mapsPorts bool
	}{
		"none":               {map[string]string{"README": "text"}, "cni plugin not initialized: no network config found in", false, false},
		"a list":             {map[string]string{"10-flannel.conflist": flannel, "87-podman-bridge.conflist": `{"name": "podman", "plugins": [{"type": "bridge"}]}`}, "flannel portmap", false, true},
		"Multus":             {map[string]string{"00-multus.conf": `{"name": "multus", "type": "multus", "delegates": [` + flannel + `]}`}, "multus", false, false},
		"Multus and Calico":  {map[string]string{"00-multus.conf": `{"name": "multus", "type": "multus", "delegates": [{"type": "calico"}, {"type": "macvlan"}]}`}, "multus", true, false},
		"Multus and a file":  {map[string]string{"00-multus.conf": `{"name": "multus", "type": "multus-shim", "clusterNetwork": "/host/etc/cni/net.d/10-flannel.conflist"}`, "10-flannel.conflist": flannel}, "multus-shim", false, false},
		"one plugin":         {map[string]string{"00-multus.conf": `{"name": "multus", "type": "multus-shim"}`, "10-flannel.conflist": flannel}, "multus-shim", true, false},
		"a broken one":       {map[string]string{"05-cilium.conflist": `{"name": "ci`, "10-flannel.conflist": flannel}, "05-cilium.conflist: ", false, false},
		"a list named conf":  {map[string]string{"10-flannel.conf": flannel}, "missing 'type'", false, false},
		"files of a network": {map[string]string{"10-a.conflist": `{"name": "a", "cniVersion": "1.1.0"}`, "a/1.conf": `{"type": "ptp"}`}, "ptp", false, false},
	} {
		dir := t.TempDir()
		for file, content := range tc.files {
			path := filepath.Join(dir, file)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		list, err := loadConfig(dir)
		if err != nil {
			if !strings.Contains(err.Error(), tc.want) {
				t.Errorf("%s: %v, want %s", name, err, tc.want)
			}
			continue
		}
		var plugins []string
		for _, p := range list.Plugins {
			plugins = append(plugins, p.Network.Type)
		}
		a := attachment{Configuration: list.Bytes}
		if _, err := a.inspect(dir); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(plugins, " "); got != tc.want || *a.EnforcesPolicies != tc.guarded || a.mapsPorts != tc.mapsPorts {
			t.Errorf("%s: %s, guarded %v, leads ports %v", name, got, *a.EnforcesPolicies, a.mapsPorts)
		}
	}
}

func TestCapabilities(t *testing.T) {
	pod := &corev1.Pod{Annotations: map[string]string{"kubernetes.io/egress-bandwidth": "10M"},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Ports: []corev1.ContainerPort{{ContainerPort: 53, HostPort: 5353, Protocol: corev1.ProtocolUDP, HostIP: "192.0.2.1"}, {ContainerPort: 80}}}}}}
	got, err := capabilities(pod, []netip.Prefix{netip.MustParsePrefix("10.244.7.0/24")})
	if err != nil {
		t.Fatal(err)
	}
	raw, err := json.Marshal(got)
	const want = `{"bandwidth":{"egressBurst":4294967295,"egressRate":10000000},"io.kubernetes.cri.pod-annotations":{"kubernetes.io/egress-bandwidth":"10M"},` +
		`"ipRanges":[[{"subnet":"10.244.7.0/24"}]],"portMappings":[{"hostPort":5353,"containerPort":53,"protocol":"udp","hostIP":"192.0.2.1"}]}`
	if string(raw) != want || err != nil {
		t.Errorf("%s, %v\nwant %s", raw, err, want)
	}
	pod.Annotations["kubernetes.io/egress-bandwidth"] = "fast"
	if _, err := capabilities(pod, nil); err == nil {
		t.Error("a bandwidth that is no number was taken")
	}
}

func TestAddressesOfAResult(t *testing.T) {
	for result, want := range map[string]string{
		`{"ips": [{"address": "fd00::2/64"}, {"address": "10.1.0.2/16"}]}`:                                                                                      "10.1.0.2 fd00::2",
		`{"interfaces": [{"name": "cni0"}, {"name": "eth0"}], "ips": [{"interface": 0, "address": "10.1.0.1/16"}, {"interface": 1, "address": "10.1.0.2/16"}]}`: "10.1.0.2",
		`{"ips": []}`: "",
	} {
		r, err := types100.NewResult([]byte(`{"cniVersion": "1.0.0", ` + result[1:]))
		if err != nil {
			t.Fatal(err)
		}
		a := attachment{}
		if err := a.setAddresses(r); (err != nil) != (want == "") {
			t.Errorf("%s: %v", result, err)
		}
		var got []string
		for _, addr := range a.addresses {
			got = append(got, addr.String())
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %v, want %s", result, got, want)
		}
	}
}

func TestPluginErrors(t *testing.T) {
	for script, want := range map[string]string{
		`echo '{"msg": "no address is left"}'; exit 1`: "no address is left",
		`echo oops >&2; exit 3`:                        "exit status 3: oops",
		`exit 4`:                                       "exit status 4",
		`echo '{"msg": "open /run/netns/a: no such file or directory"}'; exit 1`: "open /run/netns/a: no such file or directory",
		// The program that hangs is not the plugin itself.
		`sleep 600`: "plugin timed out after 100ms and was killed",
		`echo fine`: "",
	} {
		program := filepath.Join(t.TempDir(), "plugin")
		if err := os.WriteFile(program, []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		r := &runner{timeout: time.Minute}
		if strings.Contains(want, "timed out") {
			r.timeout = 100 * time.Millisecond
		}
		out, err := r.ExecPlugin(context.Background(), program, nil, nil)
		if _, err := r.ExecPlugin(context.Background(), program, nil, []string{"CNI_COMMAND=DEL", "CNI_NETNS="}); strings.Contains(script, "no such") && err != nil {
			t.Errorf("what is gone cannot be taken back: %v", err)
		}
		if (want == "" && (err != nil || string(out) != "fine\n")) || (want != "" && (err == nil || err.Error() != want)) {
			t.Errorf("%s: %q, %v", script, out, err)
		}
	}
}

// A pod whose plugins are gone, or never worked, ends all the same once there are others.
func TestDetachFallsBackToCurrentPlugins(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string) {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	write("bin/today", "#!/bin/sh\n")
	n, err := New(Config{Dir: filepath.Join(dir, "net.d"), PluginDirs: []string{filepath.Join(dir, "bin")}, StateDir: filepath.Join(dir, "state"),
		Namespaces: filepath.Join(dir, "netns"), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.save(&attachment{Pod: "pod", Configuration: []byte(`{"name": "before", "plugins": [{"type": "before"}]}`)}); err != nil {
		t.Fatal(err)
	}
	if err := n.Detach(t.Context(), "pod", ""); err == nil || !strings.Contains(err.Error(), "before") {
		t.Errorf("without any plugin: %v", err)
	}
	write("net.d/10-today.conflist", `{"name": "today", "plugins": [{"type": "today"}]}`)
	if err := n.Detach(t.Context(), "pod", ""); err != nil || n.known("pod") != nil {
		t.Errorf("by other plugins: %v, %+v", err, n.known("pod"))
	}
}
