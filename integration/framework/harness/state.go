package harness

import (
	"encoding/json"
	"path/filepath"
	"testing"
)

// State is what `muster dev` records in a cluster's cluster.json.
type State struct {
	// Index is the third byte of the members' IP addresses.
	Index    byte
	Balancer Process
	// BalancerPort is the port for kubectl on 127.0.0.1.
	BalancerPort int
	Members      []Member
}

// Member is a server or a node.
type Member struct {
	Name, IP  string
	Processes []Process
}

// Process is a process that `muster dev` has started.
type Process struct {
	Name string
	PID  int
}

// State reads the cluster's current state.
func (c *Cluster) State(t testing.TB) State {
	t.Helper()
	content := ReadFile(t, filepath.Join(c.Dir, "cluster.json"))
	var state State
	Must(t, json.Unmarshal([]byte(content), &state))
	return state
}

// Member reads the current state of a member, which must exist.
func (c *Cluster) Member(t testing.TB, name string) Member {
	t.Helper()
	for _, m := range c.State(t).Members {
		if m.Name == name {
			return m
		}
	}
	t.Fatalf("the cluster has no member %s", name)
	return Member{}
}
