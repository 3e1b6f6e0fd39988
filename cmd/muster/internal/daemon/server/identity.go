// Package server runs an apiserver (`muster server`), with a scheduler and a controller manager as ordinary
// clients in the same process. It also creates, joins, restores and recovers a cluster.
package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/process/badflag"
	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/services/apiserver"
)

// joinTimeout is how long a server tries to reach the servers in its join token.
const joinTimeout = 2 * time.Minute

// Identity is a server's name, addresses and data directory.
type Identity struct {
	DataDir, Name, AdvertiseAddress string
	ClusterName                     string
	// ExternalIP, if valid, is a public address that forwards to the server.
	ExternalIP netip.Addr
	// KeyFiles wrap the keys that encrypt the Raft log and the snapshots.
	KeyFiles apiserver.KeyFiles
	// TLSNames are additional subject alternative names for the API's certificate.
	TLSNames []string
	// Networking is the requested configuration. A new cluster gets it; an existing cluster must match it.
	Networking clusternetwork.Choice
	// Networks, if not nil, returns this machine's networks, which a new cluster's CIDRs must not overlap.
	Networks func() ([]clusternetwork.Network, error)
}

// complete fills in defaults. token identifies the cluster to join, if any.
func (i *Identity) complete(token string) error {
	dir, err := filepath.Abs(i.DataDir)
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	i.DataDir = dir
	if err := i.KeyFiles.Check(dir); err != nil {
		return badflag.Mark("encryption-key-file", err)
	}
	if i.Name, err = provision.HostName(i.Name); err != nil {
		return err
	}
	// One of the known server addresses may be this server's.
	servers := provision.KnownServers(i.DataDir, token)
	given := provision.MemberAddress(i.DataDir, i.AdvertiseAddress, false)
	address, err := provision.HostAddress("advertise-address", given, provision.AddressHints{Before: servers, Servers: servers, IPv6: i.Networking.IsIPv6()})
	if err != nil {
		return err
	}
	i.AdvertiseAddress = address.String()
	if i.ExternalIP.IsValid() && !slices.Contains(i.TLSNames, i.ExternalIP.String()) {
		i.TLSNames = append(slices.Clip(i.TLSNames), i.ExternalIP.String())
	}
	i.TLSNames, err = tlsNames(i.TLSNames)
	return err
}

// addresses returns the server's addresses, the advertised address first.
func (i *Identity) addresses() []string { return append([]string{i.AdvertiseAddress}, i.TLSNames...) }

// Kubeconfig returns the path of the server's admin kubeconfig.
func (i *Identity) Kubeconfig() string { return filepath.Join(i.DataDir, "kubeconfig") }

// Init creates a cluster with this server as its first member.
func (i *Identity) Init() error {
	if err := i.complete(""); err != nil {
		return err
	}
	if err := i.checkNoLeftovers("raft", "pki/ca.key"); err != nil {
		return err
	}
	plan, err := i.plan()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(i.DataDir, 0o700); err != nil {
		return badflag.Errorf("data-dir", "create data directory (use --data-dir to choose another): %w", err)
	}
	failpoint.Hit("server/init/begin")
	cluster, err := provision.NewCluster(i.ClusterName)
	if err != nil {
		return err
	}
	cluster.Networking = plan
	servers := []string{i.AdvertiseAddress}
	if err := cluster.WriteAdmin(i.Kubeconfig(), i.ClusterName, memberaddr.Join(i.AdvertiseAddress, memberaddr.RESTPort), servers); err != nil {
		return err
	}
	failpoint.Hit("server/init/admin")
	return cluster.WriteServer(provision.Server{DataDir: i.DataDir, Name: i.Name, Addresses: i.addresses(), Bootstrap: true, Servers: servers})
}

// plan returns the network configuration of a new cluster.
func (i *Identity) plan() (clusternetwork.Plan, error) {
	plan, err := i.Networking.Plan()
	if err == nil {
		err = i.checkAddress(plan)
	}
	if err != nil || i.Networks == nil {
		return plan, err
	}
	networks, err := i.Networks()
	if err != nil {
		return plan, fmt.Errorf("check the cluster's CIDRs against this machine's networks: %w", err)
	}
	return plan, plan.CheckMachine(networks)
}

// checkAddress rejects an advertise address that IPv6-only pods cannot reach.
func (i *Identity) checkAddress(plan clusternetwork.Plan) error {
	address, err := netip.ParseAddr(i.AdvertiseAddress)
	if err != nil || !plan.IsIPv6() {
		return err
	}
	if err := plan.CheckAddress(address); err != nil {
		return badflag.Errorf("advertise-address", "--advertise-address: %w", err)
	}
	return nil
}

// extend adds an IP family to an existing cluster's plan. As for a new cluster, the added CIDRs must not
// overlap the machine's networks.
func (i *Identity) extend(has clusternetwork.Plan) (clusternetwork.Plan, error) {
	next, err := i.Networking.Extend(has)
	if err != nil || i.Networks == nil || !next.Extends(has) {
		return next, err
	}
	networks, err := i.Networks()
	if err != nil {
		return has, fmt.Errorf("check the cluster's CIDRs against this machine's networks: %w", err)
	}
	return next, next.CheckMachine(slices.DeleteFunc(networks, func(n clusternetwork.Network) bool { return n.Prefix.Addr().Is6() == has.IsIPv6() }))
}

// checkNoLeftovers prevents a new identity from overwriting a damaged one. Losing the old CA would lock out
// every client.
func (i *Identity) checkNoLeftovers(names ...string) error {
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(i.DataDir, name)); err == nil {
			return fmt.Errorf("%s contains a server's %s, but its membership.json is missing: restore that file from a backup, or move the whole directory away to start over", i.DataDir, name)
		}
	}
	return nil
}

// ensure loads the server's identity. If there is none, it joins with the token or creates a cluster.
func (i *Identity) ensure(ctx context.Context, logger *slog.Logger, token string, nonVoter bool) (join.Membership, error) {
	named := i.Name != ""
	if err := i.complete(token); err != nil {
		return join.Membership{}, err
	}
	member, err := join.IsMember(i.DataDir)
	if err != nil {
		return join.Membership{}, err
	}
	switch {
	case member && token != "":
		err = i.reuseToken(logger, token)
	case member:
	case token != "":
		err = i.join(ctx, logger, token, nonVoter)
	case nonVoter:
		err = badflag.Errorf("non-voter", "--non-voter: the first server of a cluster must be a voter; use --join TOKEN to add this server to an existing cluster")
	default:
		if err = i.Init(); err == nil {
			logger.Info("created a new cluster; use this kubeconfig with kubectl and muster", "KUBECONFIG", i.Kubeconfig())
		}
	}
	if err != nil {
		return join.Membership{}, err
	}
	m, err := join.LoadMembership(i.DataDir)
	if err == nil {
		err = m.CheckService(i.DataDir, "")
	}
	if err == nil {
		m.Networking, err = i.extend(m.Networking)
	}
	if err == nil && m.Name != i.Name {
		// If the machine still has its old address, it is not a clone.
		known := slices.Contains(provision.KnownServers(i.DataDir, ""), i.AdvertiseAddress)
		if i.Name, err = provision.KeepName("server", i.DataDir, m.Name, i.Name, named, known); err == nil {
			logger.Info("hostname changed; the member keeps its original name", "member", "server", "name", i.Name)
		}
	}
	// A restored server is always a voter, whatever its configuration in the old cluster.
	if err == nil && nonVoter && !m.NonVoter && len(m.RestoredFrom) == 0 {
		err = badflag.Errorf("non-voter", "--non-voter: server %s is a voter; to make it a non-voter, remove it (`muster member remove %s`), move %s away and rejoin", m.Name, m.Name, i.DataDir)
	}
	return m, err
}

// reuseToken handles a join token that is still in an existing member's configuration.
func (i *Identity) reuseToken(logger *slog.Logger, token string) error {
	if _, err := pki.LoadCA(join.PKIDir(i.DataDir)); err != nil {
		return nil //nolint:nilerr // The CA is repaired or reported when the certificates are loaded.
	}
	err := join.Again(i.DataDir, token)
	if errors.Is(err, join.ErrOtherCluster) {
		if m, unread := join.LoadMembership(i.DataDir); unread == nil && len(m.RestoredFrom) > 0 {
			logger.Info("the join token of another cluster is ignored, because this server was restored from a backup", "server", m.Name)
			return nil
		}
		return fmt.Errorf("%w. If this server has only missed a CA rotation or a restore, move %s away instead", err, i.DataDir)
	}
	return err
}

func (i *Identity) join(ctx context.Context, logger *slog.Logger, text string, nonVoter bool) error {
	token, err := join.ParseToken(text)
	if err != nil {
		return err
	}
	if err := i.checkNoLeftovers("raft"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	granted, err := join.Join(ctx, join.Request{
		Token: token, Role: clusterv1.CertificateRole_CERTIFICATE_ROLE_SERVER, Name: i.Name,
		Addresses: pki.ServerAddresses(i.Name, i.AdvertiseAddress), Logger: logger,
	})
	if err != nil {
		return err
	}
	if granted.Authority == nil {
		return errors.New("join: the cluster did not send its CA")
	}
	if err := i.Networking.Check(granted.Membership.Networking); err != nil {
		return err
	}
	if err := i.checkAddress(granted.Membership.Networking); err != nil {
		return err
	}
	cluster := provision.Cluster{
		CA: granted.Authority, ID: granted.Membership.ClusterID, Epoch: granted.Membership.Epoch,
		GossipKey: granted.Membership.GossipKey, ServiceAccountKeyPEM: granted.ServiceAccountKeyPEM,
		Networking: granted.Membership.Networking,
	}
	servers, err := hosts(granted.Membership.APIAddresses)
	if err != nil {
		return err
	}
	// Anyone who can read this directory is already an administrator, because it contains the CA.
	if err := cluster.WriteAdmin(i.Kubeconfig(), cluster.CA.ClusterName(), memberaddr.Join(i.AdvertiseAddress, memberaddr.RESTPort), append(servers, i.AdvertiseAddress)); err != nil {
		return err
	}
	return cluster.WriteServer(provision.Server{
		DataDir: i.DataDir, Name: i.Name, Addresses: i.addresses(), NonVoter: nonVoter, Servers: append(servers, i.AdvertiseAddress),
		Generation: granted.KeyPair.Identity().Generation,
	})
}

func hosts(addresses []string) ([]string, error) {
	var out []string
	for _, address := range addresses {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, fmt.Errorf("server address %q: %w", address, err)
		}
		out = append(out, host)
	}
	return out, nil
}
