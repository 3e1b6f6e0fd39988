package doctor

import (
	"context"
	"os"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/agent/pressure"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/host/firewall"
	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/layout"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// Config locates the files and services to check.
type Config struct {
	// DataDir of a server, a node or both. It need not exist yet.
	DataDir string
	// Containerd is the address of containerd's socket.
	Containerd string
	// Snapshotter is the node's containerd snapshotter, or empty for the default.
	Snapshotter string
	// Kubeconfig selects the cluster whose members are tested. If empty, the machine's own cluster is used,
	// or else $KUBECONFIG.
	Kubeconfig string
	// Networking is the configuration of a cluster that is about to be created here.
	Networking clusternetwork.Choice
	// Firewall describes the traffic that the machine needs.
	Firewall firewall.Config
	// Eviction has the thresholds of the node.
	Eviction pressure.Settings
	// Context in the kubeconfig; empty for the current context.
	Context string
}

// This returns the readings of the local machine.
func This(c Config) Machine {
	dir := nearestExisting(c.DataDir)
	here, err := member(c.DataDir)
	m := Machine{
		Sockets: readSockets(c.Firewall.Node.VXLANPort), Firewalls: readFirewall(c.Firewall), Sync: readSync(dir), Clock: readClock,
		Pressure: func(context.Context) (node.Pressure, error) { return c.Eviction.Check(dir) },
	}
	if here.node || !here.server { // or it may become a node
		m.Kernel, m.Cgroups, m.Containerd = readKernel(c, m.Firewalls), readCgroups, readContainerd(c.Containerd, c.Snapshotter)
		m.Forwarding, m.Path = m.Firewalls, readPath
	}
	if here.server {
		m.Backups = readBackups(c.DataDir)
	}
	m.StoppedUpgrader = readStoppedUpgrader()
	m.PendingVersion = readPendingVersion(layout.Layout{Root: "/"})
	if here.node {
		m.DNS, m.Unit = readDNS(here.plan.APIName()+"."), readUnit()
		m.Volumes = readVolumes(c.DataDir)
	}
	if here.node && !here.plugins {
		m.WireGuard, m.Traffic, m.Peers = here.readWireGuard, here.readTraffic, here.probePeers
	}
	joined := here.KeyPair != nil
	if joined {
		m.Certificates, m.Failures = readCertificates(c.DataDir), readFailures(c.DataDir)
	}
	if c.Kubeconfig != "" || c.Context != "" || (err == nil && here.KeyPair == nil && os.Getenv(clientcmd.RecommendedConfigPathEnvVar) != "") {
		here.Access, err = kubeconfig.LoadContext(c.Kubeconfig, c.Context)
	}
	switch {
	case err != nil:
		m.Members = func(context.Context) (Members, error) { return Members{}, err }
	case here.KeyPair != nil:
		m.Members = here.members
	}
	m.Addresses = readAddresses(func(ctx context.Context) (plan clusternetwork.Plan, err error) {
		switch {
		case joined:
			plan = here.plan
		case here.KeyPair == nil:
			return c.Networking.Plan()
		default:
			if plan, err = here.fetchPlan(ctx); err != nil {
				return plan, err
			}
		}
		return plan, c.Networking.Check(plan)
	}, here.additionalCIDRs, here.KeyPair != nil, here.plugins)
	return m
}
