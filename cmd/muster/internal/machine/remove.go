package machine

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/follow"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/nodeclient"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/cmd/muster/internal/machine/departure"
	"github.com/musterhq/muster/cmd/muster/internal/machine/login"
	"github.com/musterhq/muster/cmd/muster/internal/machine/lostvolume"
	"github.com/musterhq/muster/internal/text/printable"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

// Drain has the user's choices for the pods of a machine that leaves.
type Drain struct {
	// Timeout is how long pods have to terminate.
	Timeout time.Duration
	// Force continues if pods remain after Timeout, or if a server lacks images.
	Force bool
}

// Remove takes machines out of a cluster, and uninstalls them. Each argument is a name or an SSH destination.
func Remove(ctx context.Context, config Config, access kubeconfig.Access, arguments []string) error {
	r := &run{Config: config, access: access}
	defer r.close()
	if err := r.prepareRemove(ctx, arguments); err != nil || r.DryRun {
		return unchanged(err)
	}
	for _, l := range r.leavers {
		if l.IsRunning() { // No volume or pod may move to a machine that leaves next.
			if err := nodeclient.Cordon(ctx, r.client, l.name); err != nil {
				return resumable(err)
			}
		}
	}
	for _, l := range r.leavers {
		if err := r.remove(ctx, l, ""); err != nil {
			return resumable(fmt.Errorf("%s: %w", l.name, err))
		}
	}
	return nil
}

func (r *run) prepareRemove(ctx context.Context, arguments []string) error {
	if err := r.findLeavers(ctx, arguments); err != nil {
		return err
	}
	if err := r.planDepartures(ctx, func(*departure.Cluster) {}); err != nil {
		return err
	}
	return r.confirmDepartures()
}

// planDepartures puts the dead machines first, which protects the quorum. expect adds the machines that join before.
func (r *run) planDepartures(ctx context.Context, expect func(*departure.Cluster)) error {
	var names []string
	for _, l := range r.leavers {
		names = append(names, l.name)
	}
	if err := r.connectToBackups(ctx); err != nil {
		return err
	}
	cluster, err := departure.Survey(ctx, r.client, names...)
	if err != nil {
		return err
	}
	expect(cluster)
	dead := slices.DeleteFunc(slices.Clone(r.leavers), func(l *leaver) bool { return !cluster.IsDead(l.name, l.disk()) })
	alive := slices.DeleteFunc(slices.Clone(r.leavers), func(l *leaver) bool { return cluster.IsDead(l.name, l.disk()) })
	r.leavers = slices.Concat(dead, alive)
	for _, l := range r.leavers {
		l.Departure, err = cluster.Plan(ctx, departure.Request{Name: l.name, Disk: l.disk(), AcceptLoss: r.AcceptLoss})
		if err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
		if l.IsEmpty() && l.host == nil && !l.isKnown {
			return fmt.Errorf("the cluster has no machine %s, and SSH does not reach one: `muster machine list` lists the machines", l.name)
		}
	}
	return nil
}

// confirmDepartures prints the plans, and asks unless nothing is left to do.
func (r *run) confirmDepartures() error {
	for _, l := range r.leavers {
		r.printPlan(l.describe(), l.Consequences)
	}
	if r.DryRun || !slices.ContainsFunc(r.leavers, func(l *leaver) bool { return !l.IsEmpty() || l.isInstalled() }) {
		return nil
	}
	return r.Confirm()
}

func (r *run) printPlan(title string, sentences []string) {
	_, _ = fmt.Fprintln(r.Out, printable.Escape(title))
	for _, sentence := range sentences {
		for line := range strings.SplitSeq(sentence, "\n") {
			_, _ = fmt.Fprintln(r.Out, "  "+printable.Escape(line))
		}
	}
}

func (l *leaver) describe() string {
	switch {
	case l.IsEmpty() && l.isInstalled():
		return fmt.Sprintf("%s has left the cluster, and will be uninstalled through %s.", l.name, l.host.Destination)
	case l.IsEmpty():
		return l.name + " is not in the cluster."
	case l.isInstalled():
		return fmt.Sprintf("%s will be removed from the cluster, and uninstalled through %s.", l.name, l.host.Destination)
	case l.host == nil:
		return l.name + " will be removed from the cluster. It cannot be uninstalled, because SSH does not reach it."
	}
	return l.name + " will be removed from the cluster."
}

func (r *run) operator() volumeclient.Operator {
	return volumeclient.Operator{Client: r.client, Out: r.Progress}
}

// remove carries out a departure. If to is not empty, that node gets the volumes.
func (r *run) remove(ctx context.Context, l *leaver, to string) error {
	if l.IsRunning() {
		if err := r.evacuate(ctx, l, to); err != nil {
			return err
		}
	}
	if err := r.removeServer(ctx, l); err != nil {
		return err
	}
	// The pods must have stopped before their volumes are promoted or detached.
	if err := r.uninstall(ctx, l); err != nil {
		return err
	}
	if err := r.retireNode(ctx, l); err != nil {
		return err
	}
	r.gather(ctx, l.Lost, to)
	if l.Member != nil {
		r.adviseOnOwnAddress(ctx, l.name)
	}
	if l.host != nil {
		r.updateKubeconfig(ctx, l.name)
		_, _ = fmt.Fprintf(r.Out, "%s is removed.\n", l.name)
		return nil
	}
	r.updateKubeconfig(ctx) // The login lets a later run uninstall the machine.
	_, _ = fmt.Fprintf(r.Out, "%s is removed from the cluster, but was not uninstalled. If the machine still exists, "+
		"run `muster machine remove USER@HOST` when SSH reaches it, or `muster uninstall` on the machine.\n", l.name)
	if l.Member != nil {
		_, _ = fmt.Fprintln(r.Out, "Its disk has the cluster's CA key. If you no longer control that disk, see `muster rotate ca --help`.")
	}
	return nil
}

func (r *run) evacuate(ctx context.Context, l *leaver, to string) error {
	r.report(l.name, "moving the volumes")
	if err := l.Evacuate(ctx, r.operator(), to); err != nil {
		return err
	}
	r.report(l.name, "draining the node")
	return nodeclient.Drain(ctx, r.client, l.name, r.Progress, r.Drain.Timeout, r.Drain.Force)
}

func (r *run) removeServer(ctx context.Context, l *leaver) error {
	if l.Member == nil {
		return nil
	}
	if !departure.IsUnreachable(l.Member) {
		// The kubeconfig may name only the server that leaves.
		if err := r.reconnect(ctx, func(name string) bool { return name != l.name }); err != nil {
			return err
		}
		if err := r.copyImages(ctx, l.name); err != nil {
			return err
		}
	}
	r.report(l.name, "removing the server")
	if err := departure.RemoveServer(ctx, r.client, l.name); err != nil {
		return err
	}
	r.updateKubeconfig(ctx)
	return nil
}

// adviseOnOwnAddress names the tunnel or load balancer in the kubeconfig, which may still forward to a removed server.
func (r *run) adviseOnOwnAddress(ctx context.Context, removed string) {
	list, err := r.members(ctx)
	access, loadErr := r.access.Reload()
	if err != nil || loadErr != nil || access.Entry == nil {
		return
	}
	if follow.HasOwnAddress(access.Entry, list.GetMembers()) {
		_, _ = fmt.Fprintf(r.Out, "kubectl uses %s. If that address forwards to %s, point it at the other servers.\n", access.Entry.Server, removed)
	}
	i := slices.IndexFunc(list.GetMembers(), isHealthy)
	if i < 0 || access.Entry.Server != "https://"+memberaddr.Join("localhost", tunnelPort) {
		return
	}
	name := list.GetMembers()[i].GetId()
	if at, err := login.Find(access, name, r.cluster.address(name)); err == nil {
		_, _ = fmt.Fprintf(r.Out, "If your SSH tunnel ends at %s, close the tunnel and open another:\n  %s\n", removed, tunnelCommand(login.Client(r.SSH, at), at.Destination))
	}
}

// retireNode also recovers the volumes that could not move.
func (r *run) retireNode(ctx context.Context, l *leaver) error {
	if l.IsRunning() {
		return l.RetireNode(ctx, r.client, r.Progress)
	}
	if err := l.Lost.Promote(ctx, r.operator()); err != nil {
		return err
	}
	if err := l.RetireNode(ctx, r.client, r.Progress); err != nil {
		return err
	}
	return l.Lost.Restore(ctx, r.operator())
}

// copyImages makes every server fetch the built-in registry's images while the server that leaves still has them.
func (r *run) copyImages(ctx context.Context, name string) error {
	r.report(name, "waiting until the other servers have all images")
	access := r.access
	access.Server, access.ServerName = "https://"+memberaddr.REST(r.client.Server()), kubeconfig.AnyServer
	if r.tunnel != nil {
		access.Dial = r.tunnel.Dial
	}
	err := departure.CopyImages(ctx, access)
	switch {
	case err == nil:
		return nil
	case r.Drain.Force && ctx.Err() == nil:
		r.warn(fmt.Sprintf("the other servers may lack images: %v", err))
		return nil
	}
	return fmt.Errorf("%w\nIf an image is lost on all servers, push it again, or remove it with `muster image remove`. To remove the server anyway, add --force", err)
}

// connectToBackups reconnects to a server that can read the newest backup. That matters if each server has its own
// directory, because a server lists and restores only the backups at its own destination.
func (r *run) connectToBackups(ctx context.Context) error {
	status, err := backupclient.Call(ctx, "read the backup status", backupv1.NewBackupServiceClient(r.client.Conn()).GetStatus, &backupv1.GetStatusRequest{})
	if err != nil {
		return err
	}
	servers := lostvolume.BackupServers(status.GetPlaces(), r.cluster.isHealthyServer)
	if len(servers) == 0 {
		return nil
	}
	return r.reconnect(ctx, func(name string) bool { return slices.Contains(servers, name) })
}

// externalIP returns the address at which other networks reach a server behind NAT, or "".
func (c clusterState) externalIP(name string) string {
	for _, p := range c.peers {
		if p.name == name && p.external.IsValid() {
			return p.external.String()
		}
	}
	return ""
}

func (c clusterState) isHealthyServer(name string) bool {
	return slices.ContainsFunc(c.peers, func(p peer) bool { return p.name == name && p.healthy })
}

// reconnect connects to the healthy servers that are wanted, if this computer can choose its server.
func (r *run) reconnect(ctx context.Context, isWanted func(name string) bool) error {
	list, err := r.members(ctx)
	if err != nil {
		return err
	}
	var addresses, names []string
	for _, m := range list.GetMembers() {
		if isWanted(m.GetId()) && isHealthy(m) && m.GetRestAddress() != "" {
			addresses = append(addresses, m.GetRestAddress())
			addresses = appendAddress(addresses, r.cluster.externalIP(m.GetId()), memberaddr.RESTPort)
			names = append(names, m.GetId())
		}
	}
	before := r.access
	r.access = withServers(r.access, addresses)
	r.disconnect()
	if len(addresses) > 0 && r.dial(ctx, r.access.Client(), directTimeout) == nil {
		return nil
	}
	r.access = before
	if r.connectThroughServers(ctx, names) == nil {
		return nil
	}
	return r.connect(ctx) // The user's load balancer or tunnel may be the only way.
}

func withServers(access kubeconfig.Access, addresses []string) kubeconfig.Access {
	access.GRPC = addresses
	if access.ByToken != nil {
		config := *access.ByToken
		config.Servers = addresses
		access.ByToken = &config
	}
	return access
}

// address returns the address at which the cluster knows a machine, which is invalid if there is none.
func (c clusterState) address(name string) netip.Addr {
	for _, p := range c.peers {
		if p.name == name {
			return cmp.Or(p.external, p.address)
		}
	}
	return netip.Addr{}
}
