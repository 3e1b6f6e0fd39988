package machine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/machine/login"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/text/shell"
)

const (
	// downTimeout is how long the cluster may take to notice that a machine has failed.
	downTimeout = 90 * time.Second
	// readyGrace is how long a running member may take to become ready before it is restarted.
	readyGrace = 10 * time.Second
)

// restoreAdvice ends the messages about a cluster whose servers are lost.
const restoreAdvice = "to restore the cluster from a backup, run `muster machine init MACHINE... --restore BACKUP --key-file recovery.key`"

// isServer reports whether the machine has a server's data.
func (m *machine) isServer() bool { return m.Role != Node && !m.needsToken() }

// chooseFirst returns the server through which init reaches an existing cluster, or else the first machine.
func chooseFirst(machines []*machine) *machine {
	first := machines[0]
	servers := slices.DeleteFunc(slices.Clone(machines), func(m *machine) bool {
		return !m.isServer() || (first.member != nil && m.member.ClusterID != first.member.ClusterID)
	})
	if i := slices.IndexFunc(servers, func(m *machine) bool { return m.serving }); i >= 0 {
		return servers[i]
	}
	return append(servers, first)[0]
}

// enterCluster logs in to the cluster of the first server, unless that is a stopped server that needs no other machine.
func (r *run) enterCluster(ctx context.Context) error {
	m := r.first
	r.say(m, "already a server; continuing with its cluster")
	r.cluster.id = m.member.ClusterID
	hasBlank := slices.ContainsFunc(r.machines, func(other *machine) bool { return other.member == nil })
	if !m.running && len(m.member.APIAddresses) <= 1 && (!hasBlank || len(m.Settings) > 0 || r.DryRun) {
		return nil
	}
	if err := r.wakeFor(ctx, r.logIn); err != nil {
		return m.wrap(err)
	}
	listed := r.machines[0]
	current, err := kubeconfig.LoadContext(r.kubeconfigPath, "")
	isCurrent := err == nil && pki.Related(current.CAPEM(), r.access.CAPEM())
	if isCurrent {
		r.access.Entry = current.Entry
	}
	if listed.member != nil || isCurrent || r.isReinstalled(listed) {
		return nil
	}
	return m.wrap(fmt.Errorf("the machine is a server of another cluster, which %s was not part of: "+
		"to add the other machines to that cluster, list this machine first. To create a new cluster, omit this machine", listed.Destination))
}

func (r *run) isReinstalled(m *machine) bool {
	name, _ := r.predecessorOf(m)
	return name != ""
}

// findFormerCluster checks whether the blank machines were in the kubeconfig's cluster. If that cluster still runs, they
// rejoin it, and no machine creates a cluster.
func (r *run) findFormerCluster(ctx context.Context) error {
	access, err := kubeconfig.LoadContext(r.kubeconfigPath, "")
	if err != nil || !slices.ContainsFunc(r.machines, func(m *machine) bool { return m.wasIn(access) }) {
		return nil //nolint:nilerr // Without a usable context, there is no former cluster.
	}
	r.access = access
	err = r.dial(ctx, access.Client(), directTimeout)
	isLost := errors.Is(err, errUnreachable)
	if err == nil {
		err = r.refreshCluster(ctx)
	}
	if err == nil && slices.ContainsFunc(r.machines, r.isReinstalled) {
		r.first = nil
		return nil
	}
	if err != nil && !isLost {
		return err
	}
	r.disconnect()
	r.access, r.client, r.cluster = kubeconfig.Access{}, nil, clusterState{}
	if !isLost {
		return nil
	}
	r.warn(fmt.Sprintf("these machines were in the cluster %q, which does not respond, and they no longer have its data. This command creates a new, empty cluster. "+
		"If a server has survived, start it and list it too. Otherwise, %s", access.Cluster, restoreAdvice))
	if r.DryRun {
		return nil
	}
	return r.ConfirmOnTerminal()
}

// wasIn reports whether a kubeconfig has the machine's login or address.
func (m *machine) wasIn(access kubeconfig.Access) bool {
	return login.NameOf(access, m.Destination) != "" || slices.ContainsFunc(access.GRPC, m.hasHost)
}

// wakeFor calls connect. If the cluster needs them, it starts the stopped servers among the machines, and tries again.
func (r *run) wakeFor(ctx context.Context, connect func(context.Context) error) error {
	stopped := slices.DeleteFunc(slices.Clone(r.machines), func(m *machine) bool {
		return !m.isServer() || m.running || (r.cluster.id != "" && m.member.ClusterID != r.cluster.id)
	})
	needsServers := func(err error) bool { return errors.Is(err, errUnreachable) || errors.Is(err, errNoQuorum) }
	err := errUnreachable
	if !slices.Contains(stopped, r.first) {
		err = connect(ctx)
	}
	if !needsServers(err) || len(stopped) == 0 {
		return err
	}
	if r.DryRun {
		return fmt.Errorf("%w. Without --dry-run, the command starts the stopped servers", err)
	}
	for _, m := range stopped {
		if err := r.step(ctx, m, "starting the stopped server", shell.Join("wake", m.Role.service())); err != nil {
			return err
		}
		r.hasWoken = true
		m.running, m.restarts = true, len(m.Settings) > 0
	}
	for end := time.Now().Add(r.Timeout); needsServers(err) && time.Now().Before(end) && wait.Sleep(ctx, time.Second); {
		err = connect(ctx)
	}
	return err
}

// awaitDown gives the cluster time to notice that a machine has failed.
func (r *run) awaitDown(ctx context.Context, name string, blank facts) error {
	if r.cluster.isUp(name, blank) {
		r.report(name, "waiting for the cluster to notice that the machine has failed")
	}
	for end := time.Now().Add(downTimeout); r.cluster.isUp(name, blank) && time.Now().Before(end); {
		if !wait.Sleep(ctx, time.Second) {
			return context.Cause(ctx)
		}
		if err := r.refreshCluster(ctx); err != nil {
			return err
		}
	}
	return nil
}

// needsRestart reports whether a member must start again with a token, which renews an expired or revoked node, and
// tells the member the current servers. A restart also makes a server announce its new address.
func (r *run) needsRestart(ctx context.Context, m *machine) bool {
	if r.client == nil {
		return false
	}
	if !m.running || m.restarts {
		return true
	}
	for end := time.Now().Add(readyGrace); !r.isReady(ctx, m); {
		if time.Now().After(end) || !wait.Sleep(ctx, pollInterval) {
			return true
		}
	}
	return false
}

// stopCommand stops a member's service, because install.sh does not restart a running service. Pods keep running.
func (m *machine) stopCommand() string {
	return shell.Join("systemctl", "stop", m.Role.service()) + " && "
}

// reviewServer notes a server that the cluster has removed, or knows at an address that the machine has lost.
func (m *machine) reviewServer(cluster clusterState) {
	if !m.isServer() || m.member.ClusterID != cluster.id || len(cluster.peers) == 0 {
		return
	}
	i := slices.IndexFunc(cluster.peers, func(p peer) bool { return p.server && p.name == m.member.Name })
	switch {
	case i < 0:
		m.wasRemoved = m.member.Entered
		m.lostServer = m.wasRemoved
	case m.Role == Server && !m.has(cluster.peers[i].address):
		m.restarts = true
	}
}
