//go:build e2e

package crash_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/internal/testing/poll"
)

const address = "10.90.0.1"

// machine is a network namespace in which servers listen.
type machine struct {
	t         *testing.T
	namespace string
	dir       string
	hit       map[string]bool
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	m := &machine{t: t, namespace: fmt.Sprintf("crash%d", os.Getpid()), dir: t.TempDir(), hit: map[string]bool{}}
	m.ip("netns", "add", m.namespace)
	t.Cleanup(func() { m.ip("netns", "del", m.namespace) })
	for _, command := range []string{
		"link set lo up", "link add eth0 type veth peer name eth1", "link set eth1 up", "addr add " + address + "/24 dev eth0", "link set eth0 up",
	} {
		m.ip(append([]string{"-n", m.namespace}, strings.Fields(command)...)...)
	}
	return m
}

func (m *machine) ip(args ...string) {
	m.t.Helper()
	if _, err := harness.Run(context.Background(), "", "ip", args...); err != nil {
		m.t.Fatal(err)
	}
}

// command is muster on the machine, with a point armed if one is named.
func (m *machine) command(ctx context.Context, armed string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"--net=/run/netns/" + m.namespace, "--", harness.Muster()}, args...)...)
	cmd.Env = append(os.Environ(), failpoint.Variable+"="+armed)
	return cmd
}

// muster runs a command to its end.
func (m *machine) muster(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), poll.Limit)
	defer cancel()
	out, err := m.command(ctx, "", args...).CombinedOutput()
	return string(out), err
}

func (m *machine) must(args ...string) {
	m.t.Helper()
	if out, err := m.muster(args...); err != nil {
		m.t.Fatalf("muster %v: %v\n%s", args, err, out)
	}
}

// dies runs a command that ends at a point.
func (m *machine) dies(point string, args ...string) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), poll.Limit)
	defer cancel()
	cmd := m.command(ctx, point, args...)
	out, _ := cmd.CombinedOutput()
	status := cmd.ProcessState.Sys().(syscall.WaitStatus)
	if !status.Signaled() || status.Signal() != syscall.SIGKILL || !strings.Contains(string(out), failpoint.ExitMessage(point)) {
		m.t.Fatalf("muster %v did not end at %s: %v\n%s", args, point, cmd.ProcessState, out)
	}
	m.hit[point] = true
}

// runs starts a server, waits until it serves, and ends it when use returns.
func (m *machine) runs(dir string, use func()) {
	m.t.Helper()
	var log harness.Buffer
	cmd := m.command(context.Background(), "", "server", "--name", "s", "--advertise-address", address, "--data-dir", dir)
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		late := time.AfterFunc(poll.Limit, func() { _ = cmd.Process.Kill() })
		defer late.Stop()
		_ = cmd.Wait() // a server that could not end is not what this is about
	}()
	poll.NoError(m.t, func() error {
		if said := log.String(); !strings.Contains(said, "server is ready") {
			return fmt.Errorf("the server of %s is not ready:\n%s", dir, said)
		}
		return nil
	})
	use()
}

func TestMain(m *testing.M) { harness.Main(m) }

// The command is ended at each of its points, and then what it did is done again.
func TestCommandsThatEndInTheMiddle(t *testing.T) {
	m := newMachine(t)
	t.Run("init", func(t *testing.T) { m.t = t; m.init() })
	m.t = t
	file := filepath.Join(m.dir, "saved.snap")
	t.Run("server and save", func(t *testing.T) { m.t = t; m.save(file) })
	m.t = t
	t.Run("restore", func(t *testing.T) { m.t = t; m.restore(file) })
	m.t = t
	t.Run("recover", func(t *testing.T) { m.t = t; m.recovery() })
	m.t = t
	for _, prefix := range []string{"server/", "backup/"} {
		for _, p := range failpoint.Points(prefix) {
			if !m.hit[p.Name] {
				t.Errorf("nothing came to %s, where %s", p.Name, p.What)
			}
		}
	}
}

// init ends a server while it creates a cluster. The next start must succeed, or say what to do.
func (m *machine) init() {
	const started = "server/started"
	for i, p := range failpoint.Points("server/init/") {
		dir := filepath.Join(m.dir, fmt.Sprintf("init%d", i))
		args := []string{"server", "--name", "s", "--advertise-address", address, "--data-dir", dir}
		m.dies(p.Name, args...)
		ctx, cancel := context.WithTimeout(m.t.Context(), poll.Limit)
		out, err := m.command(ctx, started, args...).CombinedOutput()
		cancel()
		if strings.Contains(string(out), failpoint.ExitMessage(started)) {
			continue
		}
		if !strings.Contains(string(out), "move the whole directory away to start over") {
			m.t.Errorf("after %s it does not say what to do: %v\n%s", p.Name, err, out)
		}
		err = os.Rename(dir, dir+".old")
		if err != nil {
			m.t.Fatal(err)
		}
		m.dies(started, args...)
	}
}

// save ends a server at the points of its first start, and then backups of it.
func (m *machine) save(file string) {
	for i, point := range []string{"server/started", "server/entered"} {
		dir := filepath.Join(m.dir, fmt.Sprintf("server%d", i))
		m.dies(point, "server", "--name", "s", "--advertise-address", address, "--data-dir", dir)
		m.runs(dir, func() {
			if i > 0 {
				return
			}
			save := []string{"backup", "save", file, "--encrypt=false", "--kubeconfig", filepath.Join(dir, "kubeconfig")}
			for round := range 2 { // without a file of before, and with one
				for _, p := range failpoint.Points("durable/") {
					if round == 0 {
						_ = os.Remove(file)
					}
					m.dies(p.Name, save...)
					if _, err := os.Stat(file); err == nil {
						m.must("backup", "inspect", file)
					} else if round > 0 {
						m.t.Errorf("after %s the file of before is gone: %v", p.Name, err)
					}
				}
				m.must(save...)
			}
		})
	}
}

// restore: the directory is there whole, or not at all.
func (m *machine) restore(file string) {
	for i, p := range append(failpoint.Points("backup/restore/"), failpoint.Points("server/restore/")...) {
		dir := filepath.Join(m.dir, fmt.Sprintf("restored%d", i))
		args := []string{"backup", "restore-cluster", file, "--name", "s", "--advertise-address", address, "--data-dir", dir}
		m.dies(p.Name, args...)
		if out, err := m.muster(args...); err != nil && !strings.Contains(out, "the directory is not empty") {
			m.t.Errorf("after %s: %v\n%s", p.Name, err, out)
		}
		if left, err := filepath.Glob(dir + ".*"); len(left) > 0 || err != nil {
			m.t.Errorf("after %s: %v is left, %v", p.Name, left, err)
		}
		m.runs(dir, func() {})
	}
}

// recovery ends the recovery from a lost majority. The server can be started then.
func (m *machine) recovery() {
	c := harness.NewCluster(m.t, 3, 0)
	c.MustDev(m.t, "kill", "server1")
	c.MustDev(m.t, "kill", "server2")
	c.MustDev(m.t, "kill", "server3")
	whole := filepath.Join(c.Dir, "server1")
	for _, p := range failpoint.Points("server/recover/") {
		if out, err := exec.Command("cp", "-a", whole, whole+".before").CombinedOutput(); err != nil {
			m.t.Fatalf("%v: %s", err, out)
		}
		args := []string{"server", "recover", "--data-dir", whole, "--yes-i-know-that-writes-may-be-lost"}
		m.dies(p.Name, args...)
		if out, err := m.muster(args...); err == nil || !strings.Contains(out, "already the only member of its cluster: start it") {
			m.t.Errorf("after %s: %v\n%s", p.Name, err, out)
		}
		c.MustDev(m.t, "start", "server1")
		if err := poll.Until(m.t.Context(), func() error {
			_, err := harness.Run(m.t.Context(), "", harness.Muster(), "member", "--kubeconfig", c.Kubeconfig())
			return err
		}); err != nil {
			m.t.Errorf("after %s: %v", p.Name, err)
		}
		c.MustDev(m.t, "kill", "server1")
		if err := os.RemoveAll(whole); err != nil {
			m.t.Fatal(err)
		}
		if err := os.Rename(whole+".before", whole); err != nil {
			m.t.Fatal(err)
		}
	}
}
