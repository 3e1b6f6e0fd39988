//go:build e2e

package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// machine is a further one beside a dev cluster, or one all alone: a network
// namespace with an address and a directory.
type machine struct {
	namespace, ip, dir string
}

// newMachine makes one, plugged into the cluster's bridge unless that is nil.
func newMachine(t *testing.T, c *harness.Cluster, host byte) *machine {
	t.Helper()
	m := &machine{namespace: fmt.Sprint("machine", host), ip: "10.90.0.1", dir: harness.ShortTempDir(t)}
	ip(t, "netns", "add", m.namespace)
	t.Cleanup(func() { ip(t, "netns", "del", m.namespace) })
	in := func(args ...string) { ip(t, append([]string{"-n", m.namespace}, args...)...) }
	in("link", "set", "lo", "up")
	if c == nil {
		in("link", "add", "eth0", "type", "veth", "peer", "name", "eth1")
		in("link", "set", "eth1", "up")
	} else {
		index := c.State(t).Index
		m.ip = netip.AddrFrom4([4]byte{10, 89, index, host}).String()
		outside := m.namespace
		ip(t, "link", "add", outside, "type", "veth", "peer", "name", "eth0", "netns", m.namespace)
		ip(t, "link", "set", outside, "master", fmt.Sprintf("muster-dev%d", index), "up")
		// The kernel keeps the namespace, and the cable with it, as long as it tries to deliver
		// what killed programs had sent.
		t.Cleanup(func() { ip(t, "link", "del", outside) })
	}
	in("addr", "add", m.ip+"/24", "dev", "eth0")
	in("link", "set", "eth0", "up")
	return m
}

func ip(t *testing.T, args ...string) {
	t.Helper()
	if _, err := harness.Run(contextOf(t), "", "ip", args...); err != nil {
		t.Fatal(err)
	}
}

// inside are nsenter's arguments. (ip netns exec would hide the cgroups.)
func (m *machine) inside(command []string) []string {
	return append([]string{"--net=/run/netns/" + m.namespace, "--"}, command...)
}

// run runs a command on the machine to its end.
func (m *machine) run(t *testing.T, command ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(contextOf(t), poll.Limit)
	defer cancel()
	out, err := harness.Run(ctx, "", "nsenter", m.inside(command)...)
	if ctx.Err() != nil {
		t.Errorf("%v did not end", command)
	}
	return out, err
}

// refuses expects that muster ends with an error that says all of want.
func (m *machine) refuses(t *testing.T, args []string, want ...string) {
	t.Helper()
	out, err := m.run(t, append([]string{harness.Muster()}, args...)...)
	refusal(t, out, err, want...)
}

func refusal(t *testing.T, out string, err error, want ...string) {
	t.Helper()
	if err == nil {
		t.Errorf("it succeeded:\n%s", out)
	}
	for _, words := range want {
		if !strings.Contains(out, words) {
			t.Errorf("said\n%s\nnot %q", out, words)
		}
	}
}

// process is one that a machine runs in the background.
type process struct {
	cmd *exec.Cmd
	out harness.Buffer
}

func (p *process) log() string { return p.out.String() }

// says waits until the process has said something.
func (p *process) says(t *testing.T, words string) {
	t.Helper()
	poll.NoError(t, func() error {
		if log := p.log(); !strings.Contains(log, words) {
			return fmt.Errorf("it does not say %q:\n%s", words, log)
		}
		return nil
	})
}

// start runs a command until the test ends.
func (m *machine) start(t *testing.T, command ...string) *process {
	t.Helper()
	p := &process{cmd: exec.Command("nsenter", m.inside(command)...)}
	p.cmd.Stdout, p.cmd.Stderr = &p.out, &p.out
	p.cmd.WaitDelay = 5 * time.Second
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = p.cmd.Process.Signal(syscall.SIGTERM)
		hard := time.AfterFunc(poll.Limit, func() { _ = p.cmd.Process.Kill() })
		err := p.cmd.Wait()
		if !hard.Stop() {
			t.Errorf("%v did not end on SIGTERM:\n%s", command, p.log())
		} else if err != nil && t.Failed() {
			t.Logf("%v ended: %v\n%s", command, err, p.log())
		}
	})
	return p
}

// end ends a process in order.
func (p *process) end(t *testing.T) {
	t.Helper()
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	poll.NoError(t, func() error {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
		if err != nil || !strings.Contains(string(stat), ") Z ") {
			return errors.Join(err, fmt.Errorf("the process still runs: %s", stat))
		}
		return nil
	})
}
