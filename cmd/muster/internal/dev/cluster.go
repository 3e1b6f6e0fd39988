// Package dev runs a local development cluster (`muster dev`). Each server and node has its own network
// namespace, and real processes that can be killed, paused or partitioned.
package dev

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/durable"
)

// DefaultRoot contains the clusters that have no --data-dir.
const DefaultRoot = "/var/lib/muster-dev"

const stateFile = "cluster.json"

// Role is the type of a member.
type Role string

// The roles.
const (
	Server Role = "server"
	Node   Role = "node"
)

// Cluster is the state saved in DIR/cluster.json.
type Cluster struct {
	Name string `json:"name"`
	// Index selects the cluster's subnet, 10.89.INDEX.0/24 or fd00:10:89:INDEX::/64.
	Index int `json:"index"`
	// IPv6 is true if the members have only IPv6 addresses.
	IPv6 bool `json:"ipv6,omitempty"`
	// BalancerPort is the port for kubectl on 127.0.0.1.
	BalancerPort int       `json:"balancerPort"`
	Balancer     Process   `json:"balancer"`
	Members      []*Member `json:"members"`
	// Pool is true if the cluster has a load balancer address pool.
	Pool bool `json:"pool,omitempty"`
	// Disable lists the components that the servers disable.
	Disable []string `json:"disable,omitempty"`
	// ServerFlags are added to the servers' command lines.
	ServerFlags []string `json:"serverFlags,omitempty"`
	// AgentFlags are added to the agents' command lines.
	AgentFlags []string `json:"agentFlags,omitempty"`
	// ForwardingWasOff is true if this cluster enabled IP forwarding on the host.
	ForwardingWasOff bool `json:"forwardingWasOff,omitempty"`

	dir string
}

// Member is a server or a node.
type Member struct {
	Name      string     `json:"name"`
	Role      Role       `json:"role"`
	IP        netip.Addr `json:"ip"`
	Processes []Process  `json:"processes,omitempty"`
}

var validName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,18}[a-z0-9])?$`)

// DirOf returns a cluster's absolute directory: dir, or the default.
func DirOf(name, dir string) (string, error) {
	if !validName.MatchString(name) {
		return "", fmt.Errorf("invalid cluster name %q: use up to 20 lowercase letters, digits and dashes", name)
	}
	if dir == "" {
		dir = filepath.Join(DefaultRoot, name)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", fmt.Errorf("data directory: %w", err)
	}
	// The kernel limits socket paths, and containerd appends a suffix to its own.
	if longest := filepath.Join(dir, "node99/containerd/containerd.sock.ttrpc"); len(longest) > 107 {
		return "", fmt.Errorf("data directory %s: its path is too long for containerd's socket; choose a shorter one", dir)
	}
	return dir, nil
}

// commandFor returns a command line for the cluster that the user can copy.
func commandFor(verb, name, dir string) string {
	command := "muster dev " + verb + " --name " + name
	if dir != filepath.Join(DefaultRoot, name) {
		command += " --data-dir " + dir
	}
	return command
}

func newCluster(name, dir string, servers, nodes int) *Cluster {
	c := &Cluster{Name: name, dir: dir}
	for i := range servers {
		c.Members = append(c.Members, &Member{Name: "server" + strconv.Itoa(i+1), Role: Server})
	}
	for i := range nodes {
		c.Members = append(c.Members, &Member{Name: "node" + strconv.Itoa(i+1), Role: Node})
	}
	return c
}

func (c *Cluster) subnet() subnet { return subnet{index: c.Index, ipv6: c.IPv6} }

// setIndex gives every member its address.
func (c *Cluster) setIndex(index int) {
	c.Index = index
	first := map[Role]int{Server: 11, Node: 101}
	for _, m := range c.Members {
		m.IP = c.subnet().address(first[m.Role])
		first[m.Role]++
	}
}

func (c *Cluster) netns(m *Member) string         { return netnsPrefix(c.Name) + m.Name }
func (c *Cluster) cgroup(member string) string    { return filepath.Join("muster-dev", c.Name, member) }
func (c *Cluster) memberDir(m *Member) string     { return filepath.Join(c.dir, m.Name) }
func (c *Cluster) containerdDir(m *Member) string { return filepath.Join(c.memberDir(m), "containerd") }
func (c *Cluster) kubeconfig() string             { return filepath.Join(c.dir, "kubeconfig") }

func netnsPrefix(cluster string) string { return "muster-" + cluster + "." }

func (c *Cluster) ofRole(role Role) []*Member {
	var out []*Member
	for _, m := range c.Members {
		if m.Role == role {
			out = append(out, m)
		}
	}
	return out
}

// find splits "node1/agent" and looks both up; the process is "" for the whole
// member.
func (c *Cluster) find(target string) (m *Member, process string, err error) {
	name, process, _ := strings.Cut(target, "/")
	var known []string
	for _, m := range c.Members {
		if m.Name != name {
			known = append(known, m.Name)
			continue
		}
		switch {
		case process == "", process == string(Server) && m.Role == Server, m.Role == Node && (process == agentProcess || process == containerdProcess):
			return m, process, nil
		}
		return nil, "", fmt.Errorf("%s has no process %q", name, process)
	}
	return nil, "", fmt.Errorf("cluster %s has no member %q; it has %s", c.Name, name, strings.Join(known, ", "))
}

// Open reads a cluster's state and locks it until unlock is called.
func Open(name, dir string) (c *Cluster, unlock func(), err error) {
	dir, err = DirOf(name, dir)
	if err != nil {
		return nil, nil, err
	}
	unlock, err = lock(dir)
	if err == nil {
		if c, err = load(dir); err != nil {
			unlock()
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, notFoundError(name, dir, runningDir(name))
	}
	if err != nil {
		return nil, nil, needsRoot(err, name)
	}
	return c, unlock, nil
}

// needsRoot adds a remedy to a permission error. Root owns a cluster's files.
func needsRoot(err error, cluster string) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("cluster %s needs root: run it with sudo (%w)", cluster, err)
	}
	return err
}

func load(dir string) (*Cluster, error) {
	content, err := os.ReadFile(filepath.Join(dir, stateFile))
	if err != nil {
		return nil, fmt.Errorf("read cluster: %w", err)
	}
	c := &Cluster{dir: dir}
	if err := json.Unmarshal(content, c); err != nil {
		return nil, fmt.Errorf("read cluster %s: %w", filepath.Join(dir, stateFile), err)
	}
	return c, nil
}

func (c *Cluster) save() error {
	content, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return fmt.Errorf("write cluster: %w", err)
	}
	if err := durable.ReplaceFileNoSync(filepath.Join(c.dir, stateFile), append(content, '\n'), 0o600); err != nil {
		return fmt.Errorf("write cluster: %w", err)
	}
	return nil
}

// lock keeps two commands from changing the same cluster at once.
func lock(dir string) (unlock func(), err error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("lock cluster: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("lock cluster %s: %w", dir, err)
	}
	return func() { _ = f.Close() }, nil
}
