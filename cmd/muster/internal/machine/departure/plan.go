// Package departure takes a running or dead machine out of a cluster through the API. It derives each step from the
// cluster's state, so a departure can be repeated after an interruption.
package departure

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/memberclient"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/nodeclient"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/cmd/muster/internal/machine/lostvolume"
	"github.com/musterhq/muster/internal/membership/quorum"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodestate"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

// Cluster has the servers and the nodes that remain after the departures that are planned so far.
type Cluster struct {
	client  *sdk.Client
	members []*clusterv1.Member
	nodes   []*corev1.Node
	// leaving names all machines of the command. expectsNode is true if a new node joins first.
	leaving     []string
	expectsNode bool
}

// Survey reads the cluster that the named machines leave.
func Survey(ctx context.Context, client *sdk.Client, leaving ...string) (*Cluster, error) {
	list, err := memberclient.List(ctx, clusterv1.NewClusterServiceClient(client.Conn()), true)
	if err != nil {
		return nil, err
	}
	nodes, err := sdk.List[*corev1.Node](ctx, client, sdk.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	return &Cluster{client: client, members: list.GetMembers(), nodes: nodes.Items, leaving: leaving}, nil
}

// ExpectNode plans with a node that joins before the departures.
func (c *Cluster) ExpectNode() { c.expectsNode = true }

// ExpectServer plans with a server that joins before the departures.
func (c *Cluster) ExpectServer(name string) {
	if c.Member(name) == nil {
		c.members = append(c.members, &clusterv1.Member{Id: name, Voter: true, State: clusterv1.MemberState_MEMBER_STATE_HEALTHY})
	}
}

// Member returns the server with a name, or nil.
func (c *Cluster) Member(name string) *clusterv1.Member {
	for _, m := range c.members {
		if m.GetId() == name {
			return m
		}
	}
	return nil
}

// Node returns the Node with a name, or nil.
func (c *Cluster) Node(name string) *corev1.Node {
	for _, node := range c.nodes {
		if node.Name == name {
			return node
		}
	}
	return nil
}

func (c *Cluster) hasOtherNode() bool {
	return c.expectsNode || slices.ContainsFunc(c.nodes, func(n *corev1.Node) bool {
		return nodeclient.IsSchedulable(n) && !slices.Contains(c.leaving, n.Name)
	})
}

// IsUnreachable reports whether a member does not respond.
func IsUnreachable(m *clusterv1.Member) bool {
	return m.GetState() == clusterv1.MemberState_MEMBER_STATE_UNREACHABLE
}

// Disk is what the caller has seen of a machine's data.
type Disk int

// The states of a disk.
const (
	DiskUnknown Disk = iota
	DiskIntact
	DiskErased
)

// IsDead reports whether neither the server nor the node of a machine responds. An erased machine still responds to
// probes, so its node is only NotReady.
func (c *Cluster) IsDead(name string, disk Disk) bool {
	member, node := c.Member(name), c.Node(name)
	isNodeDown := node == nil || nodestate.Unreachable(node) || (disk == DiskErased && !nodestate.Ready(node))
	return isNodeDown && (member == nil || IsUnreachable(member))
}

// Request describes a machine that leaves.
type Request struct {
	Name string
	Disk Disk
	// AcceptLoss allows giving up data. It is the flag lostvolume.AcceptFlag.
	AcceptLoss bool
}

// Departure is the plan for one machine.
type Departure struct {
	Request
	// Member and Node are nil if the machine lacks that role, or has already left.
	Member *clusterv1.Member
	Node   *corev1.Node
	// Lost has the volumes that cannot move.
	Lost lostvolume.Plan
	// Consequences are sentences for the user.
	Consequences []string

	isDead bool
}

// IsRunning reports whether the node can move its volumes and terminate its pods.
func (d *Departure) IsRunning() bool { return d.Node != nil && nodestate.Ready(d.Node) }

// IsEmpty reports whether the cluster has nothing of the machine.
func (d *Departure) IsEmpty() bool { return d.Member == nil && d.Node == nil && len(d.Lost) == 0 }

// Plan checks a departure, and changes nothing in the cluster. Later plans assume that the machine has left.
func (c *Cluster) Plan(ctx context.Context, request Request) (*Departure, error) {
	d := c.departure(request)
	if d.isDead && d.Node != nil && d.Disk == DiskUnknown {
		d.say("The machine does not respond. By continuing, you confirm that it is powered off.")
	}
	if err := c.planServer(d); err != nil {
		return nil, err
	}
	if err := c.planVolumes(ctx, d); err != nil {
		return nil, err
	}
	if err := c.planPods(ctx, d); err != nil {
		return nil, err
	}
	return d, c.addWarnings(ctx, d)
}

func (c *Cluster) departure(request Request) *Departure {
	return &Departure{
		Request: request, Member: c.Member(request.Name), Node: c.Node(request.Name),
		isDead: c.IsDead(request.Name, request.Disk) && request.Disk != DiskIntact,
	}
}

func (d *Departure) say(format string, args ...any) {
	d.Consequences = append(d.Consequences, fmt.Sprintf(format, args...))
}

func (c *Cluster) planServer(d *Departure) error {
	if d.Member == nil {
		return nil
	}
	if len(c.members) == 1 && len(c.leaving) > 1 {
		return errors.New("no server would remain, so the cluster would be lost: omit a server. To delete the cluster, run `muster uninstall` on each machine")
	}
	if len(c.members) == 1 {
		return fmt.Errorf("%s is the only server, so the cluster would be lost: use `muster machine replace %[1]s NEW`, or run `muster uninstall` on the machine", d.Name)
	}
	before := quorum.Of(c.members)
	if successor := successorOf(c.members, d.Name); successor != nil {
		promoted := proto.CloneOf(successor)
		promoted.Voter, promoted.AwaitsThird = true, false
		c.members[slices.Index(c.members, successor)] = promoted
		d.say("Server %s becomes a voter first.", promoted.GetId())
	}
	removal, err := quorum.Remove(c.members, d.Name)
	if err != nil {
		return err
	}
	if d.Member.GetVoter() && removal.After.All != before.All {
		d.say("Without %s, %s.", d.Name, removal.After)
	}
	if d.Member.GetVoter() && removal.After.All == 2 {
		d.say("Add another server soon, with `muster machine add MACHINE --role both`.")
	}
	c.members = slices.DeleteFunc(c.members, func(m *clusterv1.Member) bool { return m.GetId() == d.Name })
	return nil
}

// successorOf returns the waiting server that must vote before the only voter leaves, or nil.
func successorOf(members []*clusterv1.Member, name string) *clusterv1.Member {
	if slices.ContainsFunc(members, func(m *clusterv1.Member) bool { return m.GetVoter() && m.GetId() != name }) {
		return nil
	}
	for _, m := range members {
		if m.GetAwaitsThird() && !IsUnreachable(m) {
			return m
		}
	}
	return nil
}

func (c *Cluster) planVolumes(ctx context.Context, d *Departure) error {
	volumes, err := lostvolume.On(ctx, c.client, d.Name)
	if err != nil {
		return err
	}
	var lost []*corev1.PersistentVolume
	var moving, stranded []string
	for _, pv := range volumes {
		hasData := localvolume.DataLost(pv) == ""
		if hasData && d.IsRunning() {
			moving = append(moving, volumeclient.Title(pv))
			continue
		}
		lost = append(lost, pv)
		if hasData && !d.isDead {
			stranded = append(stranded, volumeclient.Title(pv))
		}
	}
	if len(stranded) > 0 && !d.AcceptLoss {
		return fmt.Errorf("the machine still has the volumes %s, but they cannot move, because its node is not Ready: repair the node with "+
			"`muster machine add MACHINE`. To use their standbys and backups instead, add --%s", strings.Join(stranded, ", "), lostvolume.AcceptFlag)
	}
	d.Lost, err = lostvolume.Choose(ctx, c.client, lost)
	if err == nil && !d.AcceptLoss {
		err = d.Lost.Check()
	}
	if err != nil {
		return err
	}
	if (len(moving) > 0 || d.Lost.NeedsNode()) && !c.hasOtherNode() {
		return errors.New("no other node can take the machine's volumes: add or uncordon a node, or use `muster machine replace`")
	}
	if len(moving) > 0 {
		d.say("These volumes move to other nodes, and lose no write: %s. Their snapshots do not move.", strings.Join(moving, ", "))
	}
	d.Consequences = append(d.Consequences, d.Lost.Describe()...)
	return nil
}

func (c *Cluster) planPods(ctx context.Context, d *Departure) error {
	if d.Node == nil {
		return nil
	}
	if d.IsRunning() {
		held, err := volumeclient.HeldOn(ctx, c.client, d.Name)
		if err := errors.Join(err, nodeclient.CheckHeld(held)); err != nil {
			return err
		}
	}
	pods, err := nodeclient.PodsOn(ctx, c.client, d.Name)
	if err != nil {
		return err
	}
	d.Consequences = append(d.Consequences, nodeclient.DescribeDrain(pods, c.hasOtherNode())...)
	var pinned []string
	for _, pod := range pods {
		if pod.Spec.NodeSelector[corev1.LabelHostname] != "" {
			pinned = append(pinned, pod.Namespace+"/"+pod.Name)
		}
	}
	if len(pinned) > 0 {
		d.say("Warning: these pods select the node by its hostname, and stay Pending until you change their nodeSelector: %s.", strings.Join(pinned, ", "))
	}
	return nil
}
