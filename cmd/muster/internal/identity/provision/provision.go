// Package provision creates a cluster's CA and keys, writes the identities of servers and nodes, and detects
// a machine's name and address.
package provision

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"

	"k8s.io/client-go/util/keyutil"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/security/pki"
)

// The names of the key pairs below a member's pki directory.
const (
	ServerPair            = "server"
	SchedulerPair         = "scheduler"
	ControllerManagerPair = "controller-manager"
	NodePair              = "node"
)

// Cluster is what all servers of a cluster share.
type Cluster struct {
	CA *pki.CA
	ID string
	// Epoch counts the cluster's recoveries from quorum loss.
	Epoch                uint64
	GossipKey            []byte
	ServiceAccountKeyPEM []byte
	// Networking is the cluster's network configuration; the zero value is the default.
	Networking clusternetwork.Plan
}

// NewCluster generates a cluster's secrets.
func NewCluster(name string) (*Cluster, error) {
	ca, err := pki.NewCA(name)
	if err != nil {
		return nil, err
	}
	saKey, err := pki.NewKey()
	if err != nil {
		return nil, err
	}
	id, key := make([]byte, 16), make([]byte, 32)
	_, _ = rand.Read(id) // never fails
	_, _ = rand.Read(key)
	return &Cluster{CA: ca, ID: hex.EncodeToString(id), GossipKey: key, ServiceAccountKeyPEM: saKey}, nil
}

// Server describes a server's directory.
type Server struct {
	DataDir, Name string
	// Addresses the server is reached at; the first is advertised.
	Addresses []string
	// Bootstrap makes the server create the cluster.
	Bootstrap bool
	// NonVoter makes the server a permanent non-voter.
	NonVoter bool
	// Generation is what the cluster assigned when the server joined.
	Generation uint64
	// Servers are the addresses of all servers, without ports.
	Servers []string
}

// WriteServer gives a server its identity, and those of its scheduler and
// controller manager.
func (c *Cluster) WriteServer(s Server) error {
	dir := join.PKIDir(s.DataDir)
	if err := c.CA.Save(dir); err != nil {
		return err
	}
	for _, name := range []string{ServerPair, SchedulerPair, ControllerManagerPair} {
		pair, err := c.IssueServerPair(s, name)
		if err != nil {
			return err
		}
		if err := pair.Save(dir, name); err != nil {
			return err
		}
	}
	if err := SaveServiceAccountKey(s.DataDir, c.ServiceAccountKeyPEM); err != nil {
		return err
	}
	// The membership file is written last, and marks the directory as complete.
	m := c.membership(s.Name, s.Servers)
	m.Bootstrap, m.NonVoter, m.Epoch, m.Generation = s.Bootstrap, s.NonVoter, c.Epoch, s.Generation
	return m.Save(s.DataDir)
}

// Identity returns the subject of one of the server's pairs.
func (s Server) Identity(pair string) pki.Identity {
	switch pair {
	case SchedulerPair:
		return pki.Identity{User: pki.UserScheduler}
	case ControllerManagerPair:
		return pki.Identity{User: pki.UserControllerManager}
	}
	id := pki.ServerIdentity(s.Name)
	id.Generation = s.Generation
	return id
}

// IssueServerPair creates one of a server's pairs.
func (c *Cluster) IssueServerPair(s Server, pair string) (*pki.KeyPair, error) {
	var addresses []string
	if pair == ServerPair {
		addresses = pki.ServerAddresses(append([]string{c.Networking.APIName(), c.Networking.APIAddress().String(), s.Name}, s.Addresses...)...)
	}
	return c.issue(s.Identity(pair), addresses)
}

// WriteNode gives an agent its identity.
func (c *Cluster) WriteNode(dataDir, name string, servers []string) error {
	pair, err := c.issue(pki.NodeIdentity(name), nil)
	if err != nil {
		return err
	}
	if err := pair.Save(join.PKIDir(dataDir), NodePair); err != nil {
		return err
	}
	return c.membership(name, servers).Save(dataDir)
}

// WriteAdmin writes an administrator's kubeconfig.
func (c *Cluster) WriteAdmin(path, clusterName, restAddress string, servers []string) error {
	pair, err := c.issue(pki.AdminIdentity(), nil)
	if err != nil {
		return err
	}
	return kubeconfig.Write(path, kubeconfig.Access{
		Cluster: clusterName, Server: "https://" + restAddress, GRPC: memberaddr.JoinAll(servers, memberaddr.GRPCPort), KeyPair: pair,
	})
}

func (c *Cluster) issue(id pki.Identity, addresses []string) (*pki.KeyPair, error) {
	return c.CA.IssuePair(id, addresses, pki.CertificateLife)
}

func (c *Cluster) membership(name string, servers []string) join.Membership {
	return join.Membership{
		Name: name, ClusterID: c.ID, GossipKey: c.GossipKey,
		GossipAddresses: memberaddr.JoinAll(servers, memberaddr.GossipPort), APIAddresses: memberaddr.JoinAll(servers, memberaddr.GRPCPort),
		Networking: c.Networking,
	}
}

// SaveServiceAccountKey writes the key to a server's directory, unless it is unchanged.
func SaveServiceAccountKey(dataDir string, key []byte) error {
	if has, err := ServiceAccountKey(dataDir); err == nil && bytes.Equal(has, key) {
		return nil
	}
	if err := durable.ReplaceFile(ServiceAccountKeyFile(dataDir), key, 0o600); err != nil {
		return fmt.Errorf("save service account key: %w", err)
	}
	return nil
}

// ServiceAccountKeyFile is the key's file in a server's directory.
func ServiceAccountKeyFile(dataDir string) string {
	return filepath.Join(join.PKIDir(dataDir), "service-account.key")
}

// ServiceAccountKey reads the key from a server's directory.
func ServiceAccountKey(dataDir string) ([]byte, error) {
	key, err := os.ReadFile(ServiceAccountKeyFile(dataDir))
	if err != nil {
		return nil, fmt.Errorf("read service account key: %w", err)
	}
	// A server without a key would run, but issue no tokens.
	if _, err := keyutil.ParsePrivateKeyPEM(key); err != nil {
		return nil, fmt.Errorf("read service account key %s: %w", ServiceAccountKeyFile(dataDir), err)
	}
	return key, nil
}
