package upgradestatus

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/version"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

// Machine is a server's machine, or that of a node without a server.
type Machine struct {
	Name    string `json:"name"`
	Server  bool   `json:"server"`
	Leader  bool   `json:"leader,omitempty"`
	Healthy bool   `json:"healthy"`
	// Runs is the version that the server or the node itself has announced.
	Runs   string `json:"runs"`
	Report Report `json:"report"`
}

// Survey returns the machines: servers first, with the leader last so that leadership moves only once, then nodes.
func (b *Board) Survey(ctx context.Context, client *sdk.Client, members []*clusterv1.Member) ([]Machine, error) {
	var servers, leader, nodes []Machine
	beside := map[string]bool{}
	for _, m := range members {
		machine := Machine{m.GetId(), true, m.GetLeader(), m.GetState() == clusterv1.MemberState_MEMBER_STATE_HEALTHY, m.GetVersion(), b.Servers[m.GetId()]}
		beside[cmp.Or(machine.Report.Node, machine.Name)] = true
		if machine.Leader {
			leader = append(leader, machine)
		} else {
			servers = append(servers, machine)
		}
	}
	for node, err := range sdk.All[*corev1.Node](ctx, client, sdk.ListOptions{}) {
		if err != nil {
			return nil, fmt.Errorf("list nodes: %w", err)
		}
		if kubelet := node.Status.NodeInfo.KubeletVersion; version.IsMuster(kubelet) && !beside[node.Name] {
			_, runs, _ := strings.Cut(kubelet, "+muster.")
			nodes = append(nodes, Machine{Name: node.Name, Healthy: nodestate.Ready(node), Runs: runs, Report: ReportOf(node)})
		}
	}
	return slices.Concat(servers, leader, nodes), nil
}

// ByPackage returns, as an order, an upgrade that the package manager has started since the last order.
func (b *Board) ByPackage(machines []Machine) (o order.Order, ok bool) {
	latest := b.Progress.Since
	for _, m := range machines {
		if r := m.Report; m.Server && r.Serial == 0 && r.Begun.After(latest) && b.Progress.Phase != Running {
			if version, err := order.ParseVersion(r.Target); err == nil {
				o, ok, latest = order.Order{Version: version, Level: r.Level}, true, r.Begun
			}
		}
	}
	return o, ok
}

// Choose adds the machines that need to change to the order. It rejects foreseeable problems that would stop
// the upgrade halfway.
func Choose(o *order.Order, machines []Machine) error {
	for _, name := range slices.Concat(o.Only, o.Skip) {
		if !slices.ContainsFunc(machines, func(m Machine) bool { return m.Name == name }) {
			return fmt.Errorf("the cluster has no machine %q: `muster upgrade status` lists them", name)
		}
	}
	o.Servers, o.Nodes = nil, nil
	var obstacles []string
	var behind string // a server that will not have the version
	for _, m := range machines {
		if !m.concerned(*o) {
			continue
		}
		if slices.Contains(o.Skip, m.Name) || (len(o.Only) > 0 && !slices.Contains(o.Only, m.Name)) {
			if m.Server && !o.Back {
				behind = m.Name
			}
			continue
		}
		if why := m.obstacle(*o, behind); why != "" {
			obstacles = append(obstacles, m.Name+" "+why)
		}
		if m.Server {
			o.Servers = append(o.Servers, m.Name)
		} else {
			o.Nodes = append(o.Nodes, m.Name)
		}
	}
	if len(obstacles) > 0 {
		return fmt.Errorf("nothing was changed, because some machines cannot be upgraded (--skip NAME skips one):\n  %s", strings.Join(obstacles, "\n  "))
	}
	return nil
}

// concerned reports whether the order would change the machine. A machine in state Trying may end up with
// either version, and one that waits for a package's version must discard it.
func (m Machine) concerned(o order.Order) bool {
	has := m.Report.Version == o.Version || (m.Report.Version == "" && order.SameVersion(o.Version, m.Runs))
	return has == o.Back || m.Report.State == Trying || m.Report.State == Waiting
}

func (m Machine) obstacle(o order.Order, behind string) string {
	_, sent := o.Binaries[m.Report.Arch]
	switch {
	case m.Report.Version == "":
		return "has no upgrader: if the machine has just joined, wait a minute; otherwise run `muster upgrade prepare` there, with the new binary"
	case o.Back: // The version may be what makes it unhealthy.
		return ""
	case !m.Healthy && m.Report.State != Trying:
		return "is not healthy: run `muster machine doctor " + m.Name + "`"
	case !sent && !slices.Contains(m.Report.Present, o.Version):
		return fmt.Sprintf("does not have version %s: specify a binary for %s, or the release's directory", o.Version, m.Report.Arch)
	case !m.Server && behind != "":
		return "would be upgraded before server " + behind + ": servers are upgraded first"
	}
	return ""
}
