// Package inventory lists a cluster's machines from what is available: the Raft members, the Nodes and the kubeconfig.
package inventory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/memberclient"
	"github.com/musterhq/muster/cmd/muster/internal/machine/login"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/model/nodestate"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

// membersTimeout is short, because the kubeconfig can stand in for the servers.
const membersTimeout = 5 * time.Second

// Machine is a server, a node, or both. An empty field is unknown or does not apply.
type Machine struct {
	Name string `json:"name"`
	// Role is server, node or both.
	Role     string `json:"role,omitempty"`
	RaftRole string `json:"raftRole,omitempty"`
	// State is ready, unknown, or a list of what is wrong, such as not-ready,cordoned.
	State   string     `json:"state"`
	Address netip.Addr `json:"address,omitzero"`
	Version string     `json:"version,omitempty"`
	// SSH is the SSH destination. SSHGuessed is true if no command has used it from this kubeconfig.
	SSH        string `json:"ssh,omitempty"`
	SSHGuessed bool   `json:"sshGuessed,omitempty"`
	// FreeDiskBytes is the available space for a node's data directory.
	FreeDiskBytes *int64 `json:"freeDiskBytes,omitempty"`

	Login kubeconfig.Login `json:"-"`
	// reachedAt is the address for other networks, if the machine has one.
	reachedAt netip.Addr
	// node is the name of the machine's Node, if its agent responds.
	node   string
	faults []string
}

// ErrNoQuorum means that only the servers could be listed.
var ErrNoQuorum = errors.New("the cluster has no quorum, so the state of its nodes is unknown: start the unreachable servers, " +
	"which `muster machine doctor` can check. If they are permanently lost, see `muster server recover --help`")

// List returns the machines, sorted by name. With an error, it returns the machines that are known nevertheless.
func List(ctx context.Context, access kubeconfig.Access, client *sdk.Client) ([]Machine, error) {
	members, err := listMembers(ctx, client)
	var nodes []*corev1.Node
	if err == nil {
		nodes, err = listNodes(ctx, client, members)
	}
	return combine(access, members, nodes, err == nil), err
}

// Remembered returns the machines that a kubeconfig knows.
func Remembered(access kubeconfig.Access) []Machine { return combine(access, nil, nil, false) }

func listMembers(ctx context.Context, client *sdk.Client) ([]*clusterv1.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, membersTimeout)
	defer cancel()
	request := &clusterv1.ListMembersRequest{WithState: true}
	list, err := clusterv1.NewClusterServiceClient(client.Conn()).ListMembers(ctx, request, grpc.WaitForReady(true))
	if err != nil {
		return nil, grpccall.Wrap("list members", err)
	}
	return list.GetMembers(), nil
}

func listNodes(ctx context.Context, client *sdk.Client, members []*clusterv1.Member) ([]*corev1.Node, error) {
	if !slices.ContainsFunc(members, (*clusterv1.Member).GetLeader) {
		return nil, ErrNoQuorum
	}
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	var nodes []*corev1.Node
	for node, err := range sdk.All[*corev1.Node](ctx, client, sdk.ListOptions{}) {
		if err != nil {
			return nil, fmt.Errorf("list nodes: %w", err)
		}
		nodes = append(nodes, node)
	}
	return nodes, nil
}

// combine merges the sources. Unless the cluster's lists are complete, the kubeconfig adds its machines.
func combine(access kubeconfig.Access, members []*clusterv1.Member, nodes []*corev1.Node, complete bool) []Machine {
	byName := map[string]*Machine{}
	for _, member := range members {
		byName[member.GetId()] = ofMember(member, complete)
	}
	for _, node := range nodes {
		if byName[node.Name] == nil {
			byName[node.Name] = &Machine{Name: node.Name}
		}
		byName[node.Name].addNode(node)
	}
	if !complete {
		addRemembered(byName, access, len(members) == 0)
	}
	all := []Machine{}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		m := byName[name]
		m.State = cmp.Or(strings.Join(m.faults, ","), "ready")
		m.Login, _ = login.Find(access, name, cmp.Or(m.reachedAt, m.Address)) // The destination is then empty.
		_, isKnown := login.Known(access)[name]
		m.SSH, m.SSHGuessed = m.Login.Destination, m.Login.Destination != "" && !isKnown
		all = append(all, *m)
	}
	return all
}

func ofMember(member *clusterv1.Member, nodesAreKnown bool) *Machine {
	m := &Machine{
		Name: member.GetId(), RaftRole: memberclient.Role(member), Version: member.GetVersion(),
		Address: hostOf(member.GetRaftAddress()), reachedAt: hostOf(member.GetRestAddress()),
	}
	if nodesAreKnown {
		m.Role = "server"
	}
	if member.GetState() != clusterv1.MemberState_MEMBER_STATE_HEALTHY {
		m.faults = append(m.faults, cmp.Or(memberclient.State(member), "unknown"))
	}
	return m
}

// pressures are the node conditions that a state names.
var pressures = map[corev1.NodeConditionType]string{
	corev1.NodeDiskPressure: "disk-pressure", corev1.NodeMemoryPressure: "memory-pressure", corev1.NodePIDPressure: "pid-pressure",
}

func (m *Machine) addNode(node *corev1.Node) {
	m.Role = "node"
	if m.RaftRole != "" {
		m.Role = "both"
	}
	_, version, _ := strings.Cut(node.Status.NodeInfo.KubeletVersion, "+muster.")
	m.Version = cmp.Or(m.Version, version)
	m.Address = cmp.Or(m.Address, hostOf(nodelink.DirectAgentAddress(node)))
	m.reachedAt = cmp.Or(m.reachedAt, nodelink.ConfiguredExternalIP(node))
	if nodestate.Unreachable(node) {
		m.addFault("unreachable")
	} else {
		m.node = node.Name
		m.addConditions(node)
	}
	if node.Spec.Unschedulable {
		m.addFault("cordoned")
	}
}

func (m *Machine) addConditions(node *corev1.Node) {
	if !nodestate.Ready(node) {
		m.addFault("not-ready")
	}
	for _, condition := range node.Status.Conditions {
		if fault := pressures[condition.Type]; fault != "" && condition.Status == corev1.ConditionTrue {
			m.addFault(fault)
		}
	}
}

func (m *Machine) addFault(fault string) {
	if !slices.Contains(m.faults, fault) {
		m.faults = append(m.faults, fault)
	}
}

func addRemembered(byName map[string]*Machine, access kubeconfig.Access, withServers bool) {
	add := func(name string, address netip.Addr) {
		if byName[name] == nil {
			byName[name] = &Machine{Name: name, Address: address, faults: []string{"unknown"}}
		}
	}
	if access.Entry != nil && withServers {
		for name, addresses := range access.Entry.Members {
			add(name, hostOf(cmp.Or(addresses...)))
		}
	}
	for name := range login.Known(access) {
		add(name, netip.Addr{})
	}
}

// hostOf returns the IP address in a host:port, which is invalid if there is none.
func hostOf(address string) netip.Addr {
	parsed, _ := netip.ParseAddrPort(address)
	return parsed.Addr()
}
