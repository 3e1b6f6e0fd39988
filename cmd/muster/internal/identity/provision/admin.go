package provision

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
)

// AdminAccess issues temporary administrator credentials from the cluster CA in a server's directory.
func AdminAccess(dataDir string, life time.Duration) (kubeconfig.Access, error) {
	member, err := join.IsMember(dataDir)
	if err == nil && !member {
		err = errors.New("the directory does not contain a server")
	}
	if err != nil {
		return kubeconfig.Access{}, adminError(dataDir, err)
	}
	membership, err := join.LoadMembership(dataDir)
	if err != nil {
		return kubeconfig.Access{}, adminError(dataDir, err)
	}
	authority, err := pki.LoadCA(join.PKIDir(dataDir))
	if err != nil {
		return kubeconfig.Access{}, adminError(dataDir, err)
	}
	pair, err := authority.IssuePair(pki.AdminIdentity(), nil, life)
	if err != nil {
		return kubeconfig.Access{}, err
	}
	access := kubeconfig.Access{Cluster: authority.ClusterName(), GRPC: membership.APIAddresses, KeyPair: pair}
	if len(access.GRPC) == 0 { // after a recovery, until the server has run
		access.GRPC = []string{memberaddr.Join("127.0.0.1", memberaddr.GRPCPort)}
	}
	// The server's kubeconfig has the address that kubectl should use.
	if old, err := kubeconfig.Load(filepath.Join(dataDir, "kubeconfig")); err == nil {
		access.Cluster, access.Server = old.Cluster, old.Server
		return access, nil
	}
	host, _, err := net.SplitHostPort(access.GRPC[0])
	if err != nil {
		return kubeconfig.Access{}, adminError(dataDir, err)
	}
	access.Server = "https://" + memberaddr.Join(host, memberaddr.RESTPort)
	return access, nil
}

func adminError(dataDir string, err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: only the owner of %s can administer its cluster; try with sudo", err, dataDir)
	}
	return fmt.Errorf("read server directory %s: %w", dataDir, err)
}
