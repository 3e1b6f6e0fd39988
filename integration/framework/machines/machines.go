// Package machines boots machines on this one, for what a user does to a whole machine:
// install, start a service, lose a disk, uninstall. Each has this machine's programs, and
// files, processes, cgroups and a network of its own.
//
// Their addresses are the same in every test, and nothing leads out of their network.
package machines

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/cgroup"
)

// Site is a network with machines.
type Site struct {
	dir, group string
	// namespace of the switch, by name
	namespace string
	systemctl string
}

// Machine is one of a site.
type Machine struct {
	Name, Address string
	// Dir is what the machine has of its own: var/lib, var/log and home.
	Dir string
	// pid of the machine's first process, as seen from here.
	pid int
}

// New makes a site that lasts until the test ends.
func New(t *testing.T) *Site {
	t.Helper()
	dir, err := os.MkdirTemp("", "m") // sockets' paths are short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	name := fmt.Sprintf("site%d", os.Getpid())
	s := &Site{dir: dir, group: "muster-" + name, namespace: name, systemctl: filepath.Join(dir, "systemctl")}
	do(t, "go", "build", "-C", harness.Root()+"/integration", "-o", s.systemctl, "./framework/machines/systemctl")
	do(t, "ip", "netns", "add", name)
	t.Cleanup(func() { do(t, "ip", "netns", "del", name) })
	do(t, "ip", "-n", name, "link", "add", "br0", "type", "bridge")
	do(t, "ip", "-n", name, "link", "set", "br0", "up")
	t.Cleanup(func() {
		if err := errors.Join(cgroup.Kill(s.group), cgroup.Remove(s.group)); err != nil {
			t.Error(err)
		}
	})
	return s
}

func do(t *testing.T, name string, args ...string) {
	t.Helper()
	if _, err := harness.Run(context.Background(), "", name, args...); err != nil {
		t.Fatal(err)
	}
}

// Boot boots a machine, which runs until the test ends. Its containerd runs.
func (s *Site) Boot(t *testing.T, name, address string) *Machine {
	t.Helper()
	m := &Machine{Name: name, Address: address, Dir: filepath.Join(s.dir, name)}
	for _, own := range []string{"over", "var/lib", "var/log", "home", "tmp"} {
		if err := os.MkdirAll(filepath.Join(m.Dir, own), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command(filepath.Join(harness.Root(), "integration", "framework", "machines", "boot"), m.Dir, s.group+"/"+name, s.namespace, name, address)
	var said strings.Builder
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // takes all of the machine with it
		_ = cmd.Wait()
	})
	if err := harness.Eventually(t.Context(), 10*time.Second, func() error { return m.findFirst(cmd.Process.Pid) }); err != nil {
		t.Fatalf("%v\n%s", err, said.String())
	}
	m.install(t, s)
	return m
}

// findFirst returns an error until the machine has booted.
func (m *Machine) findFirst(parent int) error {
	if _, err := os.Stat(filepath.Join(m.Dir, "booted")); err != nil {
		return err
	}
	children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", parent, parent))
	if err == nil {
		_, err = fmt.Sscan(string(children), &m.pid)
	}
	return err
}

// containerdConfig leaves out what is not needed and may be missing.
const containerdConfig = `version = 2
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.tracing", "io.containerd.tracing.processor.v1.otlp", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs"]
[plugins."io.containerd.internal.v1.opt"]
  path = "/var/lib/containerd/opt"
`

// install puts in place what the packages of Muster and containerd would.
func (m *Machine) install(t *testing.T, s *Site) {
	t.Helper()
	deploy := filepath.Join(harness.Root(), "deploy", "package")
	script := fmt.Sprintf(`set -e
mkdir -p /etc/containerd /etc/muster /usr/lib/systemd/system /run/systemd/system
cat >/etc/containerd/config.toml
cp %[1]s/*.service /usr/lib/systemd/system
cp %[1]s/muster.yaml /etc/muster
cp %[2]s/integration/framework/harness/resolv.conf /etc/resolv.conf.own && mv /etc/resolv.conf.own /etc/resolv.conf
ln -sf %[3]s /usr/bin/systemctl
ln -sf %[4]s /usr/bin/muster
ln -sf %[5]s /usr/bin/kubectl
systemctl start containerd`, deploy, harness.Root(), s.systemctl, harness.Muster(), harness.OwnKubectl())
	if out, err := m.Run(t.Context(), containerdConfig, script); err != nil {
		t.Fatalf("%s: %v\n%s", m.Name, err, out)
	}
}

// enterCgroup comes before each script: nsenter leaves it outside.
const enterCgroup = "for root in /sys/fs/cgroup{,/*}; do [ ! -e $root/machine ] || echo $$ >$root/machine/cgroup.procs; done\n"

// Run runs a script of bash on the machine, as root in a home of its own, and returns what
// it prints.
func (m *Machine) Run(ctx context.Context, stdin, script string) (string, error) {
	cmd := exec.CommandContext(ctx, "nsenter", "--target", fmt.Sprint(m.pid), "--all", "--wdns=/", "bash", "-c", enterCgroup+script)
	cmd.Env = []string{"HOME=" + filepath.Join(m.Dir, "home"), "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8", "TMPDIR=" + filepath.Join(m.Dir, "tmp")}
	var out strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &out
	cmd.WaitDelay = time.Second
	err := cmd.Run()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = nil // something goes on in the background
	}
	return out.String(), err
}
