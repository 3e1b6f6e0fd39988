// Package uninstall removes what Muster created on a machine (`muster uninstall`), without contacting the
// cluster. Each step is idempotent, so another run completes a failed or interrupted one.
package uninstall

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/musterhq/muster/agent/runtime/containerd"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/cmd/muster/internal/host/firewall"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
)

// DefaultDataDir is the default data directory.
const DefaultDataDir = datadir.Default

// Kind is the type of member that owns a directory.
type Kind string

// The kinds of members. Part is a standalone scheduler or controller manager.
const (
	Server Kind = "server"
	Node   Kind = "node"
	Part   Kind = "part"
)

// Member of a cluster that keeps its data on this machine.
type Member struct {
	Kind Kind
	Dir  string
	// Name is empty if the directory no longer records it.
	Name string
	// Servers is the number of servers that the member last knew of.
	Servers int
}

// Machine is what Find found on this machine.
type Machine struct {
	DataDir string
	Members []Member
	// Node is what a node left outside its directory; nil if there was no node.
	Node *node.Leftovers
	Pods []containerd.PodName
	// Volumes are the persistent volumes that have data here.
	Volumes []string
	// Running are the processes that use the directories.
	Running []Process
	// Firewall is true if `muster firewall` has added rules.
	Firewall bool
}

// directories are the members' subdirectories of the data directory.
var directories = map[string]Kind{"server": Server, "agent": Node, "scheduler": Part, "controller-manager": Part}

// Find inspects the data directory of a machine or of one member. socket, if not empty, overrides the node's
// containerd socket.
func Find(ctx context.Context, dataDir, socket string) (Machine, error) {
	dir, err := filepath.Abs(dataDir)
	if err != nil {
		return Machine{}, fmt.Errorf("data directory: %w", err)
	}
	m := Machine{DataDir: dir}
	if one, err := find(dir, ""); err != nil {
		return m, err
	} else if one != nil {
		m.Members = append(m.Members, *one)
	} else {
		for _, name := range slices.Sorted(maps.Keys(directories)) {
			kind := directories[name]
			// Subdirectories of the default directory are Muster's even if they have lost their identity.
			if dir != DefaultDataDir {
				kind = ""
			}
			one, err := find(filepath.Join(dir, name), kind)
			if err != nil {
				return m, err
			}
			if one != nil {
				m.Members = append(m.Members, *one)
			}
		}
	}
	if err := m.findNode(ctx, socket); err != nil {
		return m, err
	}
	steps, _ := firewall.Removal(ctx, dir) // A firewall that cannot be read must not prevent the rest of the removal.
	m.Firewall = len(steps) > 0
	m.Running, err = running(ctx, m.Members)
	return m, err
}

// find returns the member that owns dir, or nil. otherwise is the kind to assume if the identity is lost.
func find(dir string, otherwise Kind) (*Member, error) {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	saved, err := join.LoadMembership(dir)
	if errors.Is(err, fs.ErrPermission) {
		return nil, err
	}
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(join.PKIDir(dir), name))
		return err == nil
	}
	// Other software uses the same file name, so a damaged identity counts only next to the cluster's CA.
	if err != nil && otherwise == "" && (errors.Is(err, fs.ErrNotExist) || !has("ca.crt")) {
		return nil, nil
	}
	m := &Member{Kind: otherwise, Dir: dir, Name: saved.Name, Servers: len(saved.APIAddresses)}
	switch {
	case saved.Service != "":
		m.Kind = Part
	case has("ca.key"):
		m.Kind = Server
	case m.Kind == "" || has(provision.NodePair+".crt"):
		m.Kind = Node
	}
	return m, nil
}

// findNode looks for a node's leftovers, which may exist even if the default data directory was deleted manually.
func (m *Machine) findNode(ctx context.Context, socket string) error {
	dir := ""
	for _, one := range m.Members {
		if one.Kind == Node {
			dir = one.Dir
		}
	}
	known := dir != ""
	if !known {
		if m.DataDir != DefaultDataDir {
			return nil
		}
		dir = filepath.Join(m.DataDir, "agent")
	}
	remains, err := node.FindLeftovers(dir, socket)
	if err != nil {
		return err
	}
	if known || remains.Exist(ctx) {
		m.Node, m.Pods = &remains, remains.Pods()
		m.Volumes, err = remains.Volumes()
	}
	return err
}

// Empty reports whether there is nothing to remove.
func (m Machine) Empty() bool { return len(m.Members) == 0 && m.Node == nil && !m.Firewall }
