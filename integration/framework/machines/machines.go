// Package machines boots machines with real systemd, to test Muster as it is installed.
//
// A machine runs the host's kernel and programs in dedicated namespaces, and has a disk that
// outlasts a reboot. Each site is a separate network without a route to the outside, so parallel
// tests can use the same addresses. An Internet connects sites through routers.
package machines

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// Site is a network segment with machines.
type Site struct {
	// netns names the network namespace of the bridge.
	netns string
	// bits is the prefix length of the machines' addresses.
	bits int
}

// Machine is a machine of a site. It sees the repository and the temporary directory of the test
// at their usual paths, read-only.
type Machine struct {
	Shell

	site *Site
	dir  string
	// pid is systemd's process ID as the test sees it, or 0 while the machine is off.
	pid atomic.Int64
	// off is closed when all processes of the latest boot have exited.
	off chan struct{}
}

var namespaces atomic.Int64

// New creates a site that lasts until the test ends. The test's package must use harness.Main.
func New(t testing.TB) *Site {
	t.Helper()
	s := &Site{netns: newNamespace(t, "site"), bits: 24}
	ip(t, "-n", s.netns, "link", "add", "br0", "up", "type", "bridge")
	return s
}

// newNamespace creates a network namespace that lasts until the test ends, and returns its name.
func newNamespace(t testing.TB, kind string) string {
	t.Helper()
	if err := harness.RequireIsolation(); err != nil {
		t.Fatal(err)
	}
	name := fmt.Sprint(kind, namespaces.Add(1))
	ip(t, "netns", "add", name)
	t.Cleanup(func() { ip(t, "netns", "del", name) })
	return name
}

func ip(t testing.TB, args ...string) {
	t.Helper()
	if _, err := harness.Run(context.Background(), "", "ip", args...); err != nil {
		t.Fatal(err)
	}
}

// Boot boots a new machine on which Muster is installed, but not started.
func (s *Site) Boot(t testing.TB, name, address string) *Machine {
	t.Helper()
	m := s.BootBare(t, name, address)
	m.Install(t, harness.Muster(), harness.Root())
	return m
}

// BootBare boots a new machine with containerd and kubectl, but without Muster. The machine runs
// until the test ends, and its journal is logged if the test fails.
func (s *Site) BootBare(t testing.TB, name, address string) *Machine {
	t.Helper()
	return s.bootIn(t, t.TempDir(), name, address)
}

// bootIn is BootBare with the machine's files in dir.
func (s *Site) bootIn(t testing.TB, dir, name, address string) *Machine {
	t.Helper()
	m := &Machine{site: s, dir: dir}
	m.Shell = Shell{Name: name, Address: address, run: m.Run, limit: poll.Limit}
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := exec.Command("journalctl", "--directory", m.Path("/var/log/journal"), "--unit=muster*", "--lines=60").CombinedOutput()
			t.Logf("journal of %s:\n%s", m.Name, out)
		}
		m.Crash(t)
	})
	m.PowerOn(t)
	m.Must(t, "ln -s "+harness.OwnKubectl()+" /usr/bin/kubectl; systemctl start containerd")
	return m
}

// BootFresh boots a machine for install.sh, without kubectl and with containerd stopped. The machine
// has no package repository, so its package database lists only the dependencies of Muster's package.
func (s *Site) BootFresh(t testing.TB, name, address string) *Machine {
	t.Helper()
	m := s.BootBare(t, name, address)
	m.Must(t, `rm -rf /usr/bin/kubectl /usr/local/bin/kubectl /etc/apt/{sources.list*,apt.conf.d/*}
systemctl stop containerd
mkdir -p /var/lib/dpkg/{info,updates} /var/{lib/apt/lists,cache/apt/archives}/partial /var/log/apt
for package in containerd ca-certificates; do
	touch /var/lib/dpkg/info/$package.{list,md5sums}
	printf '%s\n' "Package: $package" 'Status: install ok installed' 'Version: 1.6' 'Architecture: all' \
		'Maintainer: none' "Description: $package" '' >>/var/lib/dpkg/status
done`)
	return m
}

// Install installs a binary as the package does, with the units and scripts of a source tree. It
// returns the output of the scripts.
func (m *Machine) Install(t testing.TB, binary, source string) string {
	t.Helper()
	return m.Must(t, fmt.Sprintf(`cd %[2]s/deploy/package
sh preinstall
version=$(%[1]s version | awk '{sub(/^v/, "", $2); print $2}')
install -D %[1]s /usr/libexec/muster/$version/muster
ln -sfn /usr/libexec/muster/$version/muster /usr/bin/muster
install -m 644 *.service $(find ../../cmd -name muster-upgrade.service) /usr/lib/systemd/system
[ -e /etc/muster/muster.yaml ] || install -D -m 600 muster.yaml /etc/muster/muster.yaml
sh postinstall`, binary, source))
}

// ReleasedBinary returns a copy of a release's binary, because machines cannot see the cache that holds the original.
func ReleasedBinary(t testing.TB, commit string) string {
	t.Helper()
	cached, err := harness.Released(t.Context(), commit)
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(t.TempDir(), "muster")
	harness.MustRun(t, "cp", cached, binary)
	return binary
}

// Release returns the parts of a released source tree that Install needs.
func Release(t testing.TB, commit string) (source string) {
	t.Helper()
	source = t.TempDir()
	// The upgrader's directory differs between releases.
	const extract = `git -C "$0" archive "$1" deploy/package ':(glob)cmd/**/muster-upgrade.service' | tar -x -C "$2"`
	if _, err := harness.Run(t.Context(), "", "bash", "-o", "pipefail", "-c", extract, harness.Root(), commit, source); err != nil {
		t.Fatal(err)
	}
	return source
}

// Path returns the path at which the test finds a file of the machine. Files below /usr and /etc
// have no such path.
func (m *Machine) Path(file string) string { return filepath.Join(m.dir, "disk", file) }

// PowerOn boots a machine that is off. It does not wait for the enabled services.
func (m *Machine) PowerOn(t testing.TB) {
	t.Helper()
	bridge, err := os.Open(filepath.Join("/run/netns", m.site.netns))
	if err != nil {
		t.Fatal(err)
	}
	defer bridge.Close()
	cmd := exec.Command(filepath.Join(harness.Root(), "scripts/isolate"), "--init", "unshare", "--uts",
		filepath.Join(harness.Root(), "integration/framework/machines/boot"), m.dir, m.Name, fmt.Sprint(m.Address, "/", m.site.bits), os.TempDir(), harness.Root())
	var console strings.Builder
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = &console, &console, []*os.File{bridge}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	off := make(chan struct{})
	m.off = off
	go func() {
		defer close(off)
		_ = cmd.Wait() // A power cut is an error.
	}()
	poll.NoError(t, func() error {
		if m.isOff() {
			t.Fatalf("%s did not boot:\n%s", m.Name, console.String())
		}
		pid := child(child(cmd.Process.Pid)) // isolate starts unshare, which starts PID 1.
		_, err := os.Stat(fmt.Sprintf("/proc/%d/root/run/systemd/private", pid))
		if err == nil {
			m.pid.Store(int64(pid))
		}
		return err
	})
	m.Wait(t, "systemctl is-active basic.target")
}

// child returns the first child of a process, or 0.
func child(parent int) (pid int) {
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", parent))
	_, _ = fmt.Sscan(string(children), &pid)
	return pid
}

func (m *Machine) isOff() bool {
	select {
	case <-m.off:
		return true
	default:
		return false
	}
}

// Crash cuts the power: all processes die, and their peers see no connection close. Unlike a real
// power cut, it does not lose writes that were not synced.
func (m *Machine) Crash(t testing.TB) {
	t.Helper()
	pid := m.pid.Swap(0)
	if pid == 0 {
		return
	}
	m.disconnect()
	if init, err := os.FindProcess(int(pid)); err == nil && !m.isOff() {
		_ = init.Kill() // It may have exited meanwhile.
	}
	poll.True(t, m.Name+" is off", m.isOff)
}

// Shutdown powers the machine off through systemd.
func (m *Machine) Shutdown(t testing.TB) {
	t.Helper()
	out, err := m.Run(t.Context(), "systemctl --no-block poweroff")
	if err != nil { // The shutdown can kill the command.
		t.Logf("%s: systemctl poweroff: %v\n%s", m.Name, err, out)
	}
	poll.True(t, m.Name+" is off", m.isOff)
	m.pid.Store(0)
	m.disconnect()
}

// disconnect deletes the machine's link, unless the kernel already did so with its namespace.
func (m *Machine) disconnect() {
	_ = exec.Command("ip", "-n", m.site.netns, "link", "del", m.Name).Run()
}
