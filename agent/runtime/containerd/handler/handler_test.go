package handler_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/runtime/containerd/handler"
)

// node writes files into a directory that is also the PATH. DIR in their text stands for the directory.
func node(t *testing.T, files map[string]string) (set handler.Set, dir string) {
	t.Helper()
	dir = t.TempDir()
	t.Setenv("PATH", dir)
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(strings.ReplaceAll(text, "DIR", dir)), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return handler.Read(filepath.Join(dir, "config.toml")), dir
}

const (
	v2 = `[plugins."io.containerd.grpc.v1.cri".containerd`
	v3 = `[plugins.'io.containerd.cri.v1.runtime'.containerd`
)

func TestGet(t *testing.T) {
	gvisor := v2 + "]\ndefault_runtime_name = 'runsc'\n" + v2 + ".runtimes.runsc]\nruntime_type = 'io.containerd.runsc.v1'"
	dropIn := map[string]string{
		"config.toml": "version = 2\nimports = ['conf.d/*.toml', 'config.toml']\n[plugins.'io.containerd.internal.v1.opt']\npath = '/opt'\n" +
			v2 + ".runtimes.nvidia.options]\nBinaryName = 'old'\nRoot = '/run/nvidia'\n",
		"conf.d/99-nvidia.toml": "version = 3\n" + v3 + "]\ndefault_runtime_name = 'nvidia'\n" + v3 + ".runtimes.nvidia]\nruntime_type = 'io.containerd.runc.v2'\n" +
			v3 + ".runtimes.nvidia.options]\nBinaryName = 'DIR/toolkit/runtime'\nSystemdCgroup = true\n",
		"toolkit/runtime": "",
	}
	for _, test := range []struct {
		what, name string
		files      map[string]string
		want       string // the binary and root, "ignored: …", or part of the error
	}{
		{"no configuration", "", nil, "runc "},
		{"unknown", "vm", nil, `no runtime for "vm" is configured: DIR/config.toml defines no runtime vm; this node's handlers are runc`},
		{"on the PATH", "nvidia", map[string]string{"nvidia-container-runtime": ""}, "DIR/nvidia-container-runtime "},
		{"not on the PATH", "crun", nil, "the binary of runtime crun is not installed"},
		{"a drop-in overrides single keys", "nvidia", dropIn, "DIR/toolkit/runtime /run/nvidia"},
		{"a drop-in sets the default", "", dropIn, "DIR/toolkit/runtime /run/nvidia"},
		{"runc is not the default", "runc", dropIn, "runc "},
		{"another shim", "runsc", map[string]string{"config.toml": gvisor}, "needs the shim io.containerd.runsc.v1"},
		{"another shim as the default", "", map[string]string{"config.toml": gvisor}, "runc would isolate the pod less: runtime runsc needs the shim"},
		{"runc can still be requested", "runc", map[string]string{"config.toml": gvisor}, "runc "},
		{"a sandbox named runc", "runc", map[string]string{"config.toml": v3 + ".runtimes.runc]\nruntime_type = 'io.containerd.kata.v2'"}, "handlers are none"},
		{"an unnamed sandbox", "", map[string]string{"config.toml": v2 + ".default_runtime]\nruntime_type = 'io.containerd.runsc.v1'"}, "isolate the pod less"},
		{"a sandbox that is not installed", "", map[string]string{"config.toml": v2 + ".runtimes.runc.options]\nBinaryName = 'runsc'"}, "isolate the pod less"},
		{"a sandbox and a syntax error", "", map[string]string{"config.toml": gvisor + "\n[plugins"}, "isolate the pod less: DIR/config.toml:5: "},
		{"another runc shim", "", map[string]string{"config.toml": v2 + ".runtimes.runc]\nruntime_path = '/opt/containerd-shim-runc-v2'"}, "runc ignored: "},
		{"a syntax error", "crun", map[string]string{"config.toml": "\n[plugins", "crun": ""}, "DIR/config.toml:2: "},
		{"a syntax error does not stop runc", "runc", map[string]string{"config.toml": "\n[plugins"}, "runc ignored: DIR/config.toml:2: "},
		{"a missing import", "x", map[string]string{"config.toml": "imports = ['gone.toml']"}, "DIR/gone.toml: no such file"},
		{"a huge file", "x", map[string]string{"config.toml": strings.Repeat("\n", 1<<20+1)}, "is larger than"},
	} {
		set, dir := node(t, test.files)
		h, ignored, err := set.Get(test.name)
		got := h.Command() + " " + h.Root
		if ignored != nil {
			got += fmt.Sprint("ignored: ", ignored)
		}
		if err != nil {
			got = err.Error()
		}
		got = strings.ReplaceAll(got, dir, "DIR")
		if exact := err == nil && ignored == nil; (exact && got != test.want) || !strings.Contains(got, test.want) {
			t.Errorf("%s: got %q, want %q", test.what, got, test.want)
		}
	}
}

func TestDeviceOwnership(t *testing.T) {
	const key = "]\ndevice_ownership_from_security_context = "
	on := `[plugins."io.containerd.grpc.v1.cri"` + key + "true\n"
	for _, test := range []struct {
		what, config, dropIn string
		want                 bool
	}{
		{"the default", "", "", false},
		{"a drop-in without the key", on, v3 + "]\ndefault_runtime_name = 'runc'", true},
		{"an unusable default runtime", on, v3 + "]\ndefault_runtime_name = 'gone'", true},
		{"a drop-in overrides the key", on, `[plugins."io.containerd.cri.v1.runtime"` + key + "false", false},
	} {
		set, _ := node(t, map[string]string{"config.toml": "imports = ['more.toml']\n" + test.config, "more.toml": test.dropIn})
		if h, _, err := set.Get(""); err != nil || h.OwnDevices != test.want {
			t.Errorf("%s: got %+v, %v", test.what, h, err)
		}
	}
}

func TestNames(t *testing.T) {
	set, _ := node(t, map[string]string{"crun": "", "config.toml": v3 + ".runtimes.kata]\nruntime_type = 'io.containerd.kata.v2'\n" +
		v3 + ".runtimes.test-handler]\nruntime_type = 'io.containerd.runc.v2'\n" + v3 + ".runtimes.gone.options]\nBinaryName = 'gone'\n"})
	if got := strings.Join(set.Names(), " "); got != "crun runc test-handler" {
		t.Errorf("got %s", got)
	}
}
