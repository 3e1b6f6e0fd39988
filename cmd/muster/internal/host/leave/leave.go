// Package leave removes this machine from a running cluster (`muster leave`): it drains the node, removes the
// server and deletes the Node. Each step is idempotent.
package leave

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/nodeclient"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/cmd/muster/internal/host/uninstall"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/membership/quorum"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

const (
	requestTimeout = 15 * time.Second
	// adminCertTTL leaves enough time to drain the node.
	adminCertTTL = 24 * time.Hour
)

// waitForReady makes a call wait for a server instead of failing at the first unavailable one.
var waitForReady = grpc.WaitForReady(true)

// Departure is a machine that is about to leave. Close it.
type Departure struct {
	node    string // empty if there is none
	asNode  *sdk.Client
	asAdmin *sdk.Client
	// asUser moves the volumes of a machine without a server.
	asUser       *sdk.Client
	movesVolumes bool
	// server is empty if there is none, or if it is no longer a member.
	server string
	// quorumErr is why the server must not leave.
	quorumErr error
	voters    quorum.Removal
	pods      []*corev1.Pod
	// claims are the PVCs whose volumes are on this machine.
	claims []string
	// hostPaths are the directories of this machine in which workloads keep data.
	hostPaths []*backupv1.Volume
	// held are the deleted PVCs that exist only because of the node's pods.
	held []volumebinding.Held
	// schedulable counts the other nodes that accept pods.
	schedulable int
}

// Prepare queries the cluster for the consequences of leaving. It needs no kubeconfig: a node may drain and
// delete itself, and a server's directory provides administrator credentials.
func Prepare(ctx context.Context, machine uninstall.Machine) (_ *Departure, err error) {
	d := &Departure{}
	defer func() {
		if err != nil {
			d.Close()
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, m := range machine.Members {
		switch m.Kind {
		case uninstall.Server:
			err = d.prepareServer(ctx, m)
		case uninstall.Node:
			err = d.prepareNode(ctx, m)
		}
		if join.Revoked(err) {
			return nil, fmt.Errorf("%w: to remove Muster from this machine, run `muster uninstall`", join.ErrRevoked)
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("no server of the cluster is responding: try again later, or remove Muster from this machine without the cluster, using `muster uninstall`: %w", err)
		}
		if err != nil {
			return nil, err
		}
	}
	if d.asNode == nil && d.asAdmin == nil {
		return nil, fmt.Errorf("%s has neither a server nor a node: check --data-dir", machine.DataDir)
	}
	if len(d.pods) > 0 && len(machine.Running) == 0 {
		return nil, fmt.Errorf("node %s has pods but its agent is not running, so they cannot terminate: start it first (systemctl start "+
			"muster), or remove Muster from this machine without the cluster, using `muster uninstall`", d.node)
	}
	return d, nil
}

func (d *Departure) prepareServer(ctx context.Context, m uninstall.Member) error {
	access, err := provision.AdminAccess(m.Dir, adminCertTTL)
	if err != nil {
		return err
	}
	if d.asAdmin, err = sdk.Dial(access.Client()); err != nil {
		return err
	}
	response, err := d.cluster().ListMembers(ctx, &clusterv1.ListMembersRequest{WithState: true}, waitForReady)
	if err != nil {
		return fmt.Errorf("list members: %w", err)
	}
	members := response.GetMembers()
	if slices.ContainsFunc(members, func(one *clusterv1.Member) bool { return one.GetId() == m.Name }) {
		d.server = m.Name
		d.voters, d.quorumErr = quorum.Remove(members, m.Name)
	}
	return nil
}

func (d *Departure) prepareNode(ctx context.Context, m uninstall.Member) error {
	saved, err := join.LoadMembership(m.Dir)
	if err != nil {
		return err
	}
	pair, err := join.LoadPair(m.Dir, provision.NodePair)
	if err != nil {
		return err
	}
	d.node = m.Name
	if d.asNode, err = sdk.Dial(kubeconfig.Access{GRPC: saved.APIAddresses, KeyPair: pair}.Client()); err != nil {
		return err
	}
	if d.pods, err = nodeclient.PodsOn(ctx, d.asNode, d.node); err != nil {
		return err
	}
	if d.claims, err = claimsOn(ctx, d.asNode, d.node); err != nil {
		return err
	}
	if d.held, err = volumeclient.HeldOn(ctx, d.asNode, d.node); err != nil {
		return err
	}
	if d.hostPaths, err = backupclient.HostPaths(ctx, d.asNode, &backupv1.ListHostPathsRequest{Node: d.node}); err != nil {
		return err
	}
	nodes, err := sdk.List[*corev1.Node](ctx, d.asNode, sdk.ListOptions{})
	if err != nil {
		return fmt.Errorf("list nodes: %w", err)
	}
	for _, n := range nodes.Items {
		if n.Name != d.node && nodeclient.IsSchedulable(n) {
			d.schedulable++
		}
	}
	return nil
}

// claimsOn lists the PVCs whose volumes are on a node's disk.
func claimsOn(ctx context.Context, client *sdk.Client, node string) ([]string, error) {
	volumes, err := sdk.List[*corev1.PersistentVolume](ctx, client, sdk.ListOptions{FieldSelector: volumebinding.HostField + "=" + access.HostLabel(node)})
	if apierrors.IsForbidden(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list volumes: %w", err)
	}
	var claims []string
	for _, v := range volumes.Items {
		if ref := v.Spec.ClaimRef; ref != nil && v.Status.Phase == corev1.VolumeBound {
			claims = append(claims, ref.Namespace+"/"+ref.Name)
		}
	}
	slices.Sort(claims)
	return claims, nil
}

func (d *Departure) cluster() clusterv1.ClusterServiceClient {
	return clusterv1.NewClusterServiceClient(d.asAdmin.Conn())
}

// Close closes the connections.
func (d *Departure) Close() {
	for _, c := range []*sdk.Client{d.asNode, d.asAdmin, d.asUser} {
		if c != nil {
			_ = c.Close()
		}
	}
}

// Check returns an error if leaving would remove the last server, lose quorum, or destroy the data of a deleted PVC.
func (d *Departure) Check() error {
	if d.quorumErr == nil {
		return nodeclient.CheckHeld(d.held)
	}
	return fmt.Errorf("%w. `muster uninstall` removes Muster from this machine anyway", d.quorumErr)
}

// Consequences describes the effect of leaving on pods and on quorum.
func (d *Departure) Consequences() []string {
	out := nodeclient.DescribeDrain(d.pods, d.schedulable > 0)
	if len(d.claims) > 0 && d.movesVolumes {
		out = append(out, fmt.Sprintf("The volumes of these PersistentVolumeClaims move to other nodes first: %s.\n"+
			"If a volume cannot move, the machine stays in the cluster. To abandon the volumes, add --move-volumes=false.", strings.Join(d.claims, ", ")))
	} else if len(d.claims) > 0 {
		out = append(out, fmt.Sprintf("The cluster loses the volumes of these PersistentVolumeClaims, which are on this machine's disk: %s.\n"+
			"Their pods stay Pending until you promote a standby or restore a backup. Their snapshots are on this disk too. "+
			"To keep the volumes, omit --move-volumes=false.", strings.Join(d.claims, ", ")))
	}
	if loss := backupclient.DescribeLoss(d.hostPaths); loss != "" {
		out = append(out, loss)
	}
	for _, held := range d.held {
		out = append(out, held.String()+".")
	}
	if d.server != "" {
		out = append(out, d.voters.String())
	}
	return out
}

// First returns the steps to run while the machine is still a member; each requires the previous one to
// succeed. Pods have until limit to terminate. With force, the remaining pods terminate with the node.
func (d *Departure) First(out io.Writer, limit time.Duration, force bool) []uninstall.Step {
	var steps []uninstall.Step
	if d.movesVolumes {
		steps = append(steps, uninstall.Step{What: "move the volumes to other nodes", Do: func(ctx context.Context) error { return d.moveVolumes(ctx, out) }})
	}
	if d.asNode != nil {
		steps = append(steps, uninstall.Step{What: "drain the node", Do: func(ctx context.Context) error { return d.movePods(ctx, out, limit, force) }})
	}
	if d.server != "" {
		steps = append(steps, uninstall.Step{What: "remove the server from the cluster", Do: d.removeServer})
	}
	return steps
}

// Then returns the steps to run once Muster and its pods have stopped on this machine. Deleting the Node detaches
// its CSI volumes, which DaemonSet pods use until then.
func (d *Departure) Then(out io.Writer) []uninstall.Step {
	if d.asNode == nil {
		return nil
	}
	return []uninstall.Step{{What: "delete Node " + d.node, Do: func(ctx context.Context) error { return d.deleteNode(ctx, out) }}}
}

func (d *Departure) movePods(ctx context.Context, out io.Writer, limit time.Duration, force bool) error {
	return nodeclient.Drain(ctx, d.asNode, d.node, out, limit, force)
}

// removeServer transfers leadership first if the server is the leader. The server exits soon after its removal.
func (d *Departure) removeServer(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if _, err := d.cluster().RemoveServer(ctx, &clusterv1.RemoveServerRequest{Id: d.server}, waitForReady); err != nil {
		return fmt.Errorf("remove server %s from the cluster: %w", d.server, err)
	}
	return nil
}

// deleteNode runs after the agent has stopped, because the agent would register again. A node may not delete
// itself if an administrator has given it taints or a role.
func (d *Departure) deleteNode(ctx context.Context, out io.Writer) error {
	client := d.asNode
	if d.asAdmin != nil {
		client = d.asAdmin
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := sdk.Delete[*corev1.Node](ctx, client, "", d.node, sdk.DeleteOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil
	case apierrors.IsForbidden(err):
		_, err = fmt.Fprintf(out, "  not deleted; an administrator must run `kubectl delete node %s`: %v\n", d.node, err)
	case err != nil:
		return fmt.Errorf("%w; run `kubectl delete node %s` from another machine", err, d.node)
	}
	return err
}
