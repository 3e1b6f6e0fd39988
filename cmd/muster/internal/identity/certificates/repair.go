package certificates

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
)

// Repair replaces the files of a server that are damaged, expired or not valid yet, with the CA's
// key in its directory. addresses are those of the server, the advertised one first, if they are
// known. repaired is called for each file that was replaced.
func Repair(m datadir.Member, addresses []string, repaired func(file string, cause error)) error {
	ca, err := repairCA(m, repaired)
	if err != nil {
		return err
	}
	// With a wrong clock, good certificates would be replaced by bad ones.
	if err := ca.CheckDates(); err != nil {
		return fmt.Errorf("the cluster's CA cannot be used: %w: %s", err, clockRemedy)
	}
	if isForeign(m, ca) {
		return fmt.Errorf("the server's identity is damaged: the CA in %s signed none of its certificates: restore the cluster's ca.crt and ca.key", join.PKIDir(m.Dir))
	}
	if len(addresses) == 0 {
		addresses = lastAddresses(m)
	}
	cluster := &provision.Cluster{CA: ca, Networking: m.Networking}
	server := provision.Server{Name: m.Name, Addresses: addresses, Generation: m.Generation}
	for _, name := range pairsOf[datadir.Server] {
		if err := repairPair(m, cluster, server, name, repaired); err != nil {
			return fmt.Errorf("repair %s: %w", fileOf(m.Dir, name), err)
		}
	}
	// The server can run without this file, and Maintain reports it.
	_ = repairAdmin(m, cluster, addresses[0], repaired)
	return nil
}

// repairCA loads the CA, and replaces its certificate if that is damaged.
func repairCA(m datadir.Member, repaired func(string, error)) (*pki.CA, error) {
	ca, cause := pki.LoadCA(join.PKIDir(m.Dir))
	if cause == nil {
		return ca, nil
	}
	if errors.Is(cause, fs.ErrPermission) {
		return nil, fmt.Errorf("%w: run the server as the user who owns %s", cause, m.Dir)
	}
	ca, err := spareCA(m)
	if err != nil {
		return nil, fmt.Errorf("%w: the server's identity is damaged; %s", cause, SharedRemedy)
	}
	if err := durable.ReplaceFile(fileOf(m.Dir, "ca"), ca.CertificatePEM(), 0o644); err != nil {
		return nil, fmt.Errorf("repair the CA's certificate: %w", err)
	}
	repaired(fileOf(m.Dir, "ca"), cause)
	return ca, nil
}

// spareCA returns a server's CA from its key and the copy of its certificate in the administrator's kubeconfig.
func spareCA(m datadir.Member) (*pki.CA, error) {
	key, err := os.ReadFile(filepath.Join(join.PKIDir(m.Dir), "ca.key"))
	if err != nil {
		return nil, err
	}
	path, _ := adminFile(m)
	access, err := kubeconfig.Load(path)
	if err != nil {
		return nil, err
	}
	return pki.ParseCA(access.KeyPair.CAPEM(), key)
}

// isForeign reports whether all of a server's certificates are intact and signed by another CA.
func isForeign(m datadir.Member, ca *pki.CA) bool {
	for _, name := range pairsOf[datadir.Server] {
		all, err := read(fileOf(m.Dir, name))
		if err != nil {
			return false
		}
		if _, err := ca.Bundle().IssuerOf(all[0]); err == nil {
			return false
		}
	}
	return true
}

// lastAddresses recovers the server's addresses from its remaining files. The next start adds any that are missing.
func lastAddresses(m datadir.Member) (addresses []string) {
	path, _ := adminFile(m)
	if access, err := kubeconfig.Load(path); err == nil {
		if u, err := url.Parse(access.Server); err == nil && u.Hostname() != "" {
			addresses = append(addresses, u.Hostname())
		}
	}
	if hosts := serverHosts(m); len(hosts) == 1 {
		addresses = append(addresses, hosts...)
	}
	return append(addresses, "127.0.0.1")
}

func serverHosts(m datadir.Member) (hosts []string) {
	for _, address := range m.APIAddresses {
		if host, _, err := net.SplitHostPort(address); err == nil {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// names returns the DNS names and addresses of a certificate.
func names(c *x509.Certificate) []string {
	out := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		out = append(out, ip.String())
	}
	return out
}

func repairPair(m datadir.Member, cluster *provision.Cluster, server provision.Server, name string, repaired func(string, error)) error {
	pair, cause := join.LoadPair(m.Dir, name)
	var err error
	switch user := server.Identity(name).User; {
	case errors.Is(cause, fs.ErrPermission):
		return fmt.Errorf("%w: run the server as the user who owns %s", cause, m.Dir)
	case cause == nil && pair.Identity().User != user:
		cause = fmt.Errorf("the certificate belongs to user %q, not user %q", pair.Identity().User, user)
		fallthrough
	case cause != nil:
		if old, err := read(fileOf(m.Dir, name)); err == nil && old[0].Subject.CommonName == user { // Only the key is damaged.
			server.Addresses = slices.Concat(server.Addresses, names(old[0]))
		}
		if pair, err = cluster.IssueServerPair(server, name); err == nil {
			err = pair.Save(join.PKIDir(m.Dir), name)
		}
	default:
		cause = pair.CheckDates()
		if cause == nil {
			return nil
		}
		_, err = pair.Reissue(cluster.CA)
	}
	if err == nil {
		repaired(fileOf(m.Dir, name), cause)
	}
	return err
}

func repairAdmin(m datadir.Member, cluster *provision.Cluster, address string, repaired func(string, error)) error {
	path, ok := adminFile(m)
	if !ok {
		return nil
	}
	access, cause := kubeconfig.LoadUser(path, "")
	var err error
	switch {
	case cause != nil:
		// A user may have added contexts to the file.
		if err = durable.RenameNoSync(path, path+".damaged"); err == nil {
			servers := slices.Compact(slices.Sorted(slices.Values(append(serverHosts(m), address))))
			err = cluster.WriteAdmin(path, cluster.CA.ClusterName(), memberaddr.Join(address, memberaddr.RESTPort), servers)
		}
	case access.KeyPair == nil || !cluster.CA.Bundle().Has(access.KeyPair.Issuer()):
		return nil
	default:
		cause = access.KeyPair.CheckDates()
		if cause == nil {
			return nil
		}
		var pair *pki.KeyPair
		if pair, err = cluster.CA.IssuePair(access.KeyPair.Identity(), nil, pki.CertificateLife); err == nil {
			err = kubeconfig.ReplacePair(path, "", pair)
		}
	}
	if err == nil {
		repaired(path, cause)
	}
	return err
}
