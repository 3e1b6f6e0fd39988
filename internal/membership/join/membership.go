package join

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/security/pki"
)

const membershipFile = "membership.json"

// damagedRemedy must not suggest moving a node's data directory, which holds its volumes.
const damagedRemedy = "restore it from a backup. Otherwise, on a node, delete only this file and restart with a new token; " +
	"on a server, move the directory that contains it away and join again"

// Membership is stored alongside a member's certificates, so that a restart needs no token.
type Membership struct {
	// Name is the name of the node, the server or the service instance.
	Name string `json:"name"`
	// Service names the service that owns the directory; it is empty for nodes and servers. A service's
	// directory holds no cluster secrets.
	Service string `json:"service,omitempty"`
	// ClusterID is the same in all data directories of the cluster.
	ClusterID string `json:"clusterID"`
	// GossipKey is the key at the time of joining (see Keyring). Services do not gossip.
	GossipKey []byte `json:"gossipKey,omitempty"`
	// GossipAddresses are the servers' gossip addresses, used as seeds.
	GossipAddresses []string `json:"gossipAddresses,omitempty"`
	// APIAddresses are the gRPC addresses of the servers.
	APIAddresses []string `json:"apiAddresses,omitempty"`
	// Bootstrap marks the server that created the cluster.
	Bootstrap bool `json:"bootstrap,omitempty"`
	// Started is true once a server has had a Raft log. If the log is then missing, the server must not start
	// a new one.
	Started bool `json:"started,omitempty"`
	// NonVoter is true for a server that never votes.
	NonVoter bool `json:"nonVoter,omitempty"`
	// Epoch is the cluster's epoch when a server joined.
	Epoch uint64 `json:"epoch,omitempty"`
	// Entered is true once a server has been a Raft member. If it is no longer one, it was removed.
	Entered bool `json:"entered,omitempty"`
	// Moving is true while the member switches to a cluster that was restored from a backup of its own
	// cluster. It needs a token to finish.
	Moving bool `json:"moving,omitempty"`
	// RestoredFrom lists the IDs of the clusters whose backups this cluster descends from. Among
	// servers, only the one that a restore created has it.
	RestoredFrom []string `json:"restoredFrom,omitempty"`
	// Token is the ID of the last join token that a node or service has acted on. A token that
	// stays in the configuration does not make a revoked node rejoin.
	Token string `json:"token,omitempty"`
	// Generation is that of a server's certificate, and is used to repair the certificate.
	Generation uint64 `json:"generation,omitempty"`
	// Networking is the cluster's network configuration. The default is omitted, as in the files of versions
	// that had no other.
	Networking clusternetwork.Plan `json:"networking,omitzero"`
	// NoSeccompDefault is true if the servers have turned off the default seccomp profile.
	NoSeccompDefault bool `json:"noSeccompDefault,omitempty"`
	// Traffic is what the servers have last said about pod traffic.
	Traffic clusternetwork.Traffic `json:"traffic,omitzero"`
}

// Continues reports whether m's cluster is old's cluster, was restored from a backup of it, or was
// restored from the same cluster as old's.
func (m Membership) Continues(old Membership) bool {
	return m.ClusterID == old.ClusterID || slices.ContainsFunc(m.RestoredFrom, func(id string) bool {
		return id == old.ClusterID || slices.Contains(old.RestoredFrom, id)
	})
}

// PKIDir returns the directory of a member's certificates.
func PKIDir(dataDir string) string { return filepath.Join(dataDir, "pki") }

// Save writes the membership file. Only the owner can read it, because it holds the gossip key.
func (m Membership) Save(dataDir string) error {
	content, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return fmt.Errorf("save membership: %w", err)
	}
	if err := os.MkdirAll(dataDir, 0o700); err != nil {
		return fmt.Errorf("save membership: %w", err)
	}
	path := filepath.Join(dataDir, membershipFile)
	if err := durable.ReplaceFile(path, append(content, '\n'), 0o600); err != nil {
		return fmt.Errorf("save membership: %w", err)
	}
	return nil
}

// LoadMembership reads what Save wrote. It wraps fs.ErrNotExist if the directory belongs to no member yet.
func LoadMembership(dataDir string) (Membership, error) {
	path := filepath.Join(dataDir, membershipFile)
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrPermission) {
		return Membership{}, fmt.Errorf("load membership: %w: run as the user who owns the directory, or choose another one with --data-dir", err)
	}
	if err != nil {
		return Membership{}, fmt.Errorf("load membership: %w", err)
	}
	var m Membership
	if err := json.Unmarshal(content, &m); err != nil {
		return Membership{}, fmt.Errorf("load membership %s: %w: the file is damaged; %s", path, err, damagedRemedy)
	}
	if m.Name == "" || m.ClusterID == "" || (len(m.GossipKey) == 0 && m.Service == "") {
		return Membership{}, fmt.Errorf("load membership %s: incomplete; %s", path, damagedRemedy)
	}
	m.Networking = m.Networking.OrDefault()
	return m, nil
}

// IsMember reports whether the directory already belongs to a member.
func IsMember(dataDir string) (bool, error) {
	_, err := LoadMembership(dataDir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// ErrOtherCluster means that a data directory belongs to a different cluster than the token.
var ErrOtherCluster = errors.New("belongs to a different cluster than the join token")

// Again handles a join token on an existing member. It only adds the token's server addresses, since all
// known servers may have moved. A token of another cluster is rejected. A token of a retired CA is ignored,
// because tokens stay in the member's configuration.
func Again(dataDir, text string) error {
	token, err := ParseToken(text)
	if err != nil {
		return err
	}
	path := filepath.Join(PKIDir(dataDir), "ca.crt")
	caPEM, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("load CA: %w", err)
	}
	if err := pki.CheckPin(caPEM, token.Pin); err != nil {
		if pki.Retired(PKIDir(dataDir), token.Pin) {
			return nil
		}
		return fmt.Errorf("%s %w (%w): start without the token to stay in that cluster; to leave it, run `muster uninstall` first, or choose another --data-dir", dataDir, ErrOtherCluster, err)
	}
	m, err := LoadMembership(dataDir)
	if err != nil {
		return err
	}
	known := len(m.APIAddresses)
	for _, address := range token.addressesFor(m.APIAddresses) {
		if host, _, err := net.SplitHostPort(address); err == nil && !slices.Contains(m.APIAddresses, address) {
			m.APIAddresses = append(m.APIAddresses, address)
			m.GossipAddresses = append(m.GossipAddresses, net.JoinHostPort(host, gossipPort))
		}
	}
	if len(m.APIAddresses) == known {
		return nil
	}
	return m.Save(dataDir)
}

// Superseded reports whether a token pins a newer CA than the one that signed the pair's certificate,
// although the pair trusts both. The member then went offline during a rotation, and the servers now reject
// it.
func Superseded(pair *pki.KeyPair, text string) bool {
	token, err := ParseToken(text)
	place := func(pin string) int { // The old CA comes first.
		return slices.IndexFunc(pair.Trusted(), func(cert *x509.Certificate) bool { return pki.PinOf(cert) == pin })
	}
	return err == nil && place(token.Pin) > place(pair.Issuer())
}

// SameCluster reports whether two members' directories share a CA.
func SameCluster(one, other string) bool {
	a, errA := os.ReadFile(filepath.Join(PKIDir(one), "ca.crt"))
	b, errB := os.ReadFile(filepath.Join(PKIDir(other), "ca.crt"))
	return errA == nil && errB == nil && pki.Related(a, b)
}

// CheckService returns an error if the directory belongs to a different service. Nodes and servers pass "".
func (m Membership) CheckService(dataDir, service string) error {
	switch m.Service {
	case service:
		return nil
	case "":
		return fmt.Errorf("%s belongs to a node or a server, %s: choose another --data-dir", dataDir, m.Name)
	}
	return fmt.Errorf("%s belongs to a %s, %s: choose another --data-dir", dataDir, m.Service, m.Name)
}

// LoadPair reads the certificate of the given name from the member's pki directory.
func LoadPair(dataDir, name string) (*pki.KeyPair, error) {
	dir := PKIDir(dataDir)
	return pki.LoadKeyPair(filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key"), filepath.Join(dir, "ca.crt"))
}
