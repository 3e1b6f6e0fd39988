package containerd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/containerd/containerd/v2/core/containers"
	"github.com/containerd/containerd/v2/pkg/oci"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"github.com/musterhq/muster/agent/runtime"
)

func process(t *testing.T, root string, c runtime.ContainerConfig, image ocispec.ImageConfig) (*specs.Process, error) {
	t.Helper()
	spec := &oci.Spec{Process: &specs.Process{}, Linux: &specs.Linux{}, Root: &specs.Root{Path: root}}
	return spec.Process, withProcess(c, image)(t.Context(), nil, &containers.Container{}, spec)
}

func TestProcessArgs(t *testing.T) {
	for _, c := range []struct {
		entrypoint, cmd, command, args []string
		want                           string
	}{
		{[]string{"e"}, []string{"c"}, nil, nil, "e c"},
		{[]string{"e"}, []string{"c"}, nil, []string{"a"}, "e a"},
		{[]string{"e"}, []string{"c"}, []string{"p"}, nil, "p"},
		{[]string{""}, []string{"c"}, nil, nil, "c"},
		{[]string{""}, []string{"c"}, nil, []string{"a"}, "a"},
		{[]string{""}, nil, nil, nil, ""},
	} {
		p, err := process(t, t.TempDir(), runtime.ContainerConfig{Command: c.command, Args: c.args}, ocispec.ImageConfig{Entrypoint: c.entrypoint, Cmd: c.cmd})
		if strings.Join(p.Args, " ") != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%+v: got %q, %v", c, p.Args, err)
		}
	}
}

func TestClearEntrypointKeepsCmd(t *testing.T) {
	image := ocispec.ImageConfig{Entrypoint: []string{"e"}, Cmd: []string{"c"}}
	if p, err := process(t, t.TempDir(), runtime.ContainerConfig{ClearEntrypoint: true}, image); err != nil || strings.Join(p.Args, " ") != "c" {
		t.Errorf("got %q, %v", p.Args, err)
	}
}

func TestProcessEnvironment(t *testing.T) {
	p, err := process(t, t.TempDir(), runtime.ContainerConfig{Hostname: "p", TTY: true, Env: []string{"A=pod"}},
		ocispec.ImageConfig{Cmd: []string{"c"}, WorkingDir: "/app", Env: []string{"PATH=/bin", "A=image", "NO_VALUE"}})
	if got := strings.Join(p.Env, " "); err != nil || got != "PATH=/bin TERM=xterm HOSTNAME=p A=pod" || p.Cwd != "/app" {
		t.Errorf("got %s in %s, %v", got, p.Cwd, err)
	}
}

func TestProcessUser(t *testing.T) {
	full, scratch := t.TempDir(), t.TempDir()
	if err := os.Mkdir(filepath.Join(full, "etc"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{
		"passwd": "root:x:0:0::/:\nweb:x:1000:1001::/:\nalias:x:1000:1002::/:\n",
		"group":  "wheel:x:10:root\nshared:x:2000:web\nother:x:3000:alias\n",
	} {
		if err := os.WriteFile(filepath.Join(full, "etc", name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		root, image string
		pod         runtime.User
		want        string
	}{
		{full, "", runtime.User{}, "0:0 [0 10]"},
		{full, "web", runtime.User{}, "1000:1001 [1001 2000]"},
		{full, "alias", runtime.User{}, "1000:1002 [1002 3000]"},
		{full, "1000:", runtime.User{}, "1000:1001 [1001 2000]"},
		{full, "web:other", runtime.User{}, "1000:3000 [2000 3000]"},
		{full, "web:unknown", runtime.User{}, "1000:1001 [1001 2000]"},
		{full, "web:unknown", runtime.User{GID: new(int64(5))}, "1000:5 [5 2000]"},
		{full, "unknown:unknown", runtime.User{UID: new(int64(1000))}, "1000:1001 [1001 2000]"},
		{full, "web:other", runtime.User{UID: new(int64(7))}, "7:0 [0]"},
		{full, "web", runtime.User{ExtraGroups: []int64{2000, 5, 5}}, "1000:1001 [5 1001 2000]"},
		{full, "web", runtime.User{ExtraGroups: []int64{5}, OnlyExtraGroups: true}, "1000:1001 [5 1001]"},
		{full, "unknown", runtime.User{}, "set runAsUser"},
		{full, "alias", runtime.User{Name: "web"}, "1000:1001 [1001 2000]"},
		{full, "", runtime.User{Name: "1000", GroupNames: []string{"wheel", "7"}}, "1000:1001 [7 10 1001 2000]"},
		{full, "", runtime.User{Name: "web:other"}, "1000:3000 [3000]"},
		{full, "web:other", runtime.User{Name: "7"}, "7:0 [0]"},
		{full, "", runtime.User{Name: "1000:other", UID: new(int64(1000))}, "1000:3000 [3000]"},
		{full, "", runtime.User{Name: "web", NonRoot: true}, "1000:1001 [1001 2000]"},
		{full, "web", runtime.User{Name: "root", NonRoot: true}, "runAsNonRoot"},
		{full, "", runtime.User{Name: "unknown:other"}, `the user "unknown" is not in`},
		{full, "", runtime.User{Name: "web:unknown"}, `the group "unknown" is not in`},
		{full, "", runtime.User{GroupNames: []string{"unknown"}}, "unable to find group unknown"},
		{scratch, "", runtime.User{Name: "7:8", GroupNames: []string{"9"}}, "7:8 [8 9]"},
		{scratch, "", runtime.User{Name: "app"}, `the user "app" is not in`},
		{scratch, "", runtime.User{}, "0:0 [0]"},
		{scratch, "7:8", runtime.User{}, "7:8 [8]"},
		{scratch, "7:unknown", runtime.User{}, "7:0 [0]"},
		{scratch, "app", runtime.User{UID: new(int64(7)), GID: new(int64(8))}, "7:8 [8]"},
		{scratch, "app", runtime.User{GID: new(int64(8))}, "set runAsUser"},
	} {
		p, err := process(t, c.root, runtime.ContainerConfig{User: &c.pod}, ocispec.ImageConfig{Cmd: []string{"c"}, User: c.image})
		got := fmt.Sprintf("%d:%d %v", p.User.UID, p.User.GID, p.User.AdditionalGids)
		if (err == nil && got != c.want) || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("USER %s: got %s, %v, want %s", c.image, got, err, c.want)
		}
	}
}

func TestStopSignal(t *testing.T) {
	for name, want := range map[string]syscall.Signal{
		"SIGQUIT": syscall.SIGQUIT, "quit": syscall.SIGQUIT, "3": syscall.SIGQUIT, "SIGRTMIN+3": 37,
		"": syscall.SIGTERM, "SIGNONE": syscall.SIGTERM, "0": syscall.SIGTERM, "999": syscall.SIGTERM,
	} {
		if got := stopSignal(name); got != want {
			t.Errorf("%q: got %d, want %d", name, got, want)
		}
	}
}
