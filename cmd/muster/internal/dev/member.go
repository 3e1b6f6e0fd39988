package dev

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/cgroup"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/lbpool"
)

// containerdConfig confines a node's containerd to the node's directory. The CRI plugin is disabled because
// the agent calls containerd directly.
const containerdConfig = `version = 2
root = %q
state = %q
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.tracing", "io.containerd.tracing.processor.v1.otlp", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs"]

[grpc]
  address = %q

[plugins."io.containerd.internal.v1.opt"]
  path = %q
`

func (c *Cluster) containerdSocket(m *Member) string {
	return filepath.Join(c.containerdDir(m), "containerd.sock")
}

func (c *Cluster) log(m *Member, process string) string {
	return filepath.Join(c.dir, logsDir, m.Name+"-"+process+".log")
}

// sharedDisk disables disk-pressure eviction. Nodes share the host's disk, so its usage is unrelated to their pods.
const sharedDisk = "nodefs.available<0%,nodefs.inodesFree<0%,imagefs.available<0%,imagefs.inodesFree<0%"

// specs returns a member's processes in start order.
func (c *Cluster) specs(m *Member, p nsPaths) []spec {
	at := func(name string) spec {
		return spec{name: name, cgroup: c.cgroup(m.Name), nsPaths: p, log: c.log(m, name)}
	}
	if m.Role == Server {
		server := at(serverProcess)
		server.args = []string{"server", "--name", m.Name, "--data-dir", c.memberDir(m), "--advertise-address", m.IP.String(),
			"--manifests-dir="} // The default directory belongs to the host's own cluster.
		server.args = append(server.args, "--overlay", clusternetwork.OverlayVXLAN) // The nodes' packets never leave this machine.
		if c.Pool {
			server.args = append(server.args, "--"+lbpool.PoolFlag, c.subnet().pool())
		}
		for _, part := range c.Disable {
			server.args = append(server.args, "--disable", part)
		}
		server.args = append(server.args, c.ServerFlags...)
		return []spec{server}
	}
	containerd, agent := at(containerdProcess), at(agentProcess)
	containerd.command = containerdProcess
	containerd.args = []string{"--config", filepath.Join(c.containerdDir(m), "config.toml")}
	agent.args = []string{
		"agent", "--name", m.Name, "--data-dir", c.memberDir(m),
		"--containerd", c.containerdSocket(m), "--cgroup-parent", "/" + c.cgroup(m.Name),
		"--eviction-hard", sharedDisk, "--images-dir=",
	}
	agent.args = append(agent.args, c.AgentFlags...)
	return []spec{containerd, agent}
}

// start starts a member's stopped processes, or only the named one.
func (c *Cluster) start(m *Member, only string) error {
	if m.Role == Node {
		if err := c.configureContainerd(m); err != nil {
			return err
		}
	}
	p, runs, err := c.nsPaths(m)
	if err == nil && !runs && m.Role == Node {
		p, err = c.createMountNamespace(m, p.net)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", m.Name, err)
	}
	for _, s := range c.specs(m, p) {
		i := slices.IndexFunc(m.Processes, func(p Process) bool { return p.Name == s.name })
		if (only != "" && only != s.name) || (i >= 0 && m.Processes[i].state() != "dead") {
			continue
		}
		started, err := spawn(s)
		if err != nil {
			return fmt.Errorf("%s: %w", m.Name, err)
		}
		if i >= 0 {
			m.Processes[i] = started
		} else {
			m.Processes = append(m.Processes, started)
		}
	}
	return nil
}

func (c *Cluster) configureContainerd(m *Member) error {
	dir := c.containerdDir(m)
	if err := os.MkdirAll(dir, 0o711); err != nil {
		return fmt.Errorf("%s: %w", m.Name, err)
	}
	// Root in a pod's user namespace is unprivileged on the host, and must traverse these directories to
	// reach the container's files, as below /run/containerd.
	for _, d := range []string{c.memberDir(m), dir} {
		if err := os.Chmod(d, 0o711); err != nil {
			return fmt.Errorf("%s: %w", m.Name, err)
		}
	}
	config := fmt.Sprintf(containerdConfig, filepath.Join(dir, "root"), filepath.Join(dir, "state"), c.containerdSocket(m), filepath.Join(dir, "opt"))
	if err := os.WriteFile(filepath.Join(dir, "config.toml"), []byte(config), 0o600); err != nil {
		return fmt.Errorf("%s: %w", m.Name, err)
	}
	return nil
}

// pids lists a member's processes: those recorded, those in its cgroups (including pods and shims) and those
// in its network namespace.
func (c *Cluster) pids(m *Member) ([]int, error) {
	out, err := cgroup.Pids(c.cgroup(m.Name))
	if err != nil {
		return nil, err
	}
	more, err := inNamespace(c.netns(m))
	if err != nil {
		return nil, err
	}
	out = append(out, more...)
	for _, p := range m.Processes {
		if p.state() != "dead" {
			out = append(out, p.Pid)
		}
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

// powerOff simulates a power failure: processes, mounts, namespaces and in-memory state are lost, and the
// disk is kept. The link goes down first, because a machine without power drops connections instead of
// refusing them.
func (c *Cluster) powerOff(m *Member) error {
	if _, err := os.Stat(filepath.Join(netnsDir, c.netns(m))); err == nil && m.Role == Node {
		if err := c.subnet().setLink(m, false); err != nil {
			return err
		}
	}
	if err := killAll(m.Name, func() ([]int, error) { return c.pids(m) }); err != nil {
		return err
	}
	if m.Role == Server {
		return nil
	}
	removeShimFiles(c.containerdDir(m))
	if err := unmountBelow(c.memberDir(m)); err != nil {
		return err
	}
	if err := safedir.Remove(filepath.Join(c.containerdDir(m), "state")); err != nil {
		return fmt.Errorf("power off %s: %w", m.Name, err)
	}
	if err := cgroup.Remove(c.cgroup(m.Name)); err != nil {
		return err
	}
	return c.detach(m)
}

// unmountBelow unmounts everything below dir, innermost first, except what the spare paths need.
func unmountBelow(dir string, spare ...string) error {
	mounts, err := mountinfo.GetMounts(nil)
	if err != nil {
		return fmt.Errorf("read mounts: %w", err)
	}
	slices.Reverse(mounts)
	for _, m := range mounts {
		needed := slices.ContainsFunc(spare, func(path string) bool {
			return m.Mountpoint == path || below(m.Mountpoint, path) || below(path, m.Mountpoint)
		})
		if needed || !below(m.Mountpoint, dir) {
			continue
		}
		if err := unix.Unmount(m.Mountpoint, unix.MNT_DETACH); err != nil && err != unix.EINVAL {
			return fmt.Errorf("unmount %s: %w", m.Mountpoint, err)
		}
	}
	return nil
}

// removeShimFiles removes what containerd's shims keep outside containerd's directories: their sockets and
// runc's container state. A real machine loses these with /run when it reboots.
func removeShimFiles(containerd string) {
	bundles, _ := filepath.Glob(filepath.Join(containerd, "state", "io.containerd.runtime.v2.task", "*", "*"))
	for _, bundle := range bundles {
		if address, err := os.ReadFile(filepath.Join(bundle, "address")); err == nil {
			socket := strings.TrimPrefix(strings.TrimSpace(string(address)), "unix://")
			if strings.HasPrefix(socket, "/run/containerd/s/") {
				_ = os.Remove(socket)
			}
		}
		id, namespace := filepath.Base(bundle), filepath.Base(filepath.Dir(bundle))
		_ = safedir.Remove(filepath.Join("/run/containerd/runc", namespace, id))
	}
}
