package server

import (
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/internal/security/pki"
)

// readdress adds the server's current names and addresses to its certificate, which kubectl would otherwise
// reject. Names that are no longer configured are kept.
func (s *controlPlane) readdress(authority *pki.CA) error {
	address, old := s.config.AdvertiseAddress, s.own.Leaf()
	moved := s.moveKubeconfig(old)
	missing := missingNames(old, s.config.addresses()...)
	if moved || slices.Contains(missing, address) {
		s.logger.Warn("server address changed; a node that does not reconnect within a minute needs the key server-address", "address", address)
	}
	if len(missing) == 0 {
		return nil
	}
	if _, err := s.own.Reissue(authority, missing...); err != nil {
		return fmt.Errorf("issue certificate for %s: %w", strings.Join(missing, ", "), err)
	}
	s.logger.Info("added names to the server certificate", "names", missing)
	return nil
}

// moveKubeconfig updates the admin kubeconfig after an address change, and reports whether it did. It does
// not rely on the certificate's names: a machine may get a former address back, or lose power between the two
// updates.
func (s *controlPlane) moveKubeconfig(own *x509.Certificate) bool {
	path := s.config.Kubeconfig()
	if _, err := os.Stat(path); err != nil {
		return false // a server that joined with an older version has none
	}
	access, err := kubeconfig.Load(path)
	moved := err == nil && replaceAddress(&access, own, s.config.AdvertiseAddress, s.config.TLSNames...)
	if moved {
		_, err = kubeconfig.Merge(path, access)
	}
	if err != nil {
		s.logger.Warn("admin kubeconfig address update failed", "error", err)
	}
	return moved
}

// replaceAddress replaces a former address of this server, one that its certificate contains, with the
// current address. It returns false if access already has that address or points elsewhere, for example to a
// load balancer that is among the server's additional names.
func replaceAddress(access *kubeconfig.Access, own *x509.Certificate, address string, others ...string) bool {
	server, err := url.Parse(access.Server)
	if err != nil {
		return false
	}
	host := server.Hostname()
	ip, err := netip.ParseAddr(host)
	if err != nil || ip.IsLoopback() || host == address || slices.Contains(others, host) || own.VerifyHostname(host) != nil {
		return false
	}
	for i, grpc := range access.GRPC {
		if at, _, err := net.SplitHostPort(grpc); err == nil && at == host {
			access.GRPC[i] = memberaddr.Join(address, memberaddr.GRPCPort)
		}
	}
	access.Server = "https://" + memberaddr.Join(address, memberaddr.RESTPort)
	return true
}

// updateKubeconfigServers writes the current servers to the admin kubeconfig, so that muster commands on this
// machine can fail over when the local server is down.
func (s *controlPlane) updateKubeconfigServers(addresses []string) {
	access, err := kubeconfig.Load(s.config.Kubeconfig())
	own := memberaddr.Join(s.config.AdvertiseAddress, memberaddr.GRPCPort)
	// A kubeconfig without this server's address points elsewhere, for example to a load balancer.
	if err != nil || slices.Equal(access.GRPC, addresses) || !slices.Contains(access.GRPC, own) || !slices.Contains(addresses, own) {
		return
	}
	access.GRPC = addresses
	if _, err := kubeconfig.Merge(s.config.Kubeconfig(), access); err != nil {
		s.logger.Warn("admin kubeconfig server list update failed", "error", err)
	}
}
