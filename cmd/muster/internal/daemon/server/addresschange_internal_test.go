package server

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
)

// A server whose machine got another address is reached there by kubectl, with the
// kubeconfig of its data directory.
func TestServerGetsAnotherAddress(t *testing.T) {
	identity := Identity{DataDir: filepath.Join(t.TempDir(), "server"), Name: "s1", AdvertiseAddress: "192.0.2.1", ClusterName: "c"}
	if err := identity.Init(); err != nil {
		t.Fatal(err)
	}
	authority, err := pki.LoadCA(join.PKIDir(identity.DataDir))
	if err != nil {
		t.Fatal(err)
	}
	load := func() *pki.KeyPair {
		pair, err := join.LoadPair(identity.DataDir, provision.ServerPair)
		if err != nil {
			t.Fatal(err)
		}
		return pair
	}
	before := load().Leaf()
	for i, address := range []string{"192.0.2.1", "192.0.2.2", "192.0.2.1"} { // it gets its old one back
		identity.AdvertiseAddress = address
		s := &controlPlane{config: Config{Identity: identity}, own: load(), logger: slog.New(slog.DiscardHandler)}
		if err := s.readdress(authority); err != nil {
			t.Fatal(err)
		}
		after := load().Leaf()
		if err := after.VerifyHostname(address); err != nil || after.Equal(before) != (i != 1) {
			t.Errorf("at %s: %v, %v", address, after.IPAddresses, err)
		}
		before = after
		access, err := kubeconfig.Load(identity.Kubeconfig())
		if err != nil || access.Server != "https://"+address+":6443" || !slices.Equal(access.GRPC, []string{address + ":6442"}) {
			t.Errorf("the kubeconfig at %s: %+v, %v", address, access, err)
		}
	}
	for _, server := range []string{"https://api.example.com:6443", "https://192.0.2.1:6443"} {
		balanced := kubeconfig.Access{Server: server}
		if replaceAddress(&balanced, before, "192.0.2.2", "192.0.2.1") || balanced.Server != server {
			t.Errorf("one that leads to the load balancer %s leads to %s", server, balanced.Server)
		}
	}
}

// Names that are added for a load balancer count from the next start on.
func TestServerGetsAdditionalNames(t *testing.T) {
	identity := Identity{DataDir: filepath.Join(t.TempDir(), "server"), Name: "s1", AdvertiseAddress: "192.0.2.1", ClusterName: "c", TLSNames: []string{"first.example.com"}}
	if err := identity.Init(); err != nil {
		t.Fatal(err)
	}
	authority, err := pki.LoadCA(join.PKIDir(identity.DataDir))
	if err != nil {
		t.Fatal(err)
	}
	var serial string
	for i, names := range [][]string{{"first.example.com"}, {"API.Example.com.", "*.lb.example.com", "203.0.113.7", "2001:db8::7"}, {"api.example.com"}} {
		identity.TLSNames = names
		if err := identity.complete(""); err != nil {
			t.Fatal(err)
		}
		own, err := join.LoadPair(identity.DataDir, provision.ServerPair)
		if err != nil {
			t.Fatal(err)
		}
		s := &controlPlane{config: Config{Identity: identity}, own: own, logger: slog.New(slog.DiscardHandler)}
		if err := s.readdress(authority); err != nil {
			t.Fatal(err)
		}
		leaf := own.Leaf()
		if renewed := leaf.SerialNumber.String() != serial; renewed != (i < 2) {
			t.Errorf("%v: renewed %v", names, renewed)
		}
		serial = leaf.SerialNumber.String()
		want := []string{"192.0.2.1", "kubernetes", "first.example.com"}
		if i > 0 {
			want = append(want, "api.example.com", "eu.lb.example.com", "203.0.113.7", "2001:db8::7")
		}
		if missing := missingNames(leaf, want...); len(missing) > 0 {
			t.Errorf("%v: the certificate does not name %v", names, missing)
		}
	}
}

func TestWrongTLSNames(t *testing.T) {
	for _, name := range []string{"", "https://api.example.com", "api.example.com:6443", "*", "a.*.com", "10.0.0.300", "[::1]", "api example", "fe80::1%eth0"} {
		if got, err := tlsNames([]string{name}); err == nil || !strings.Contains(err.Error(), "--tls-san") {
			t.Errorf("%q became %q, %v", name, got, err)
		}
	}
}

// When this machine's server is down, muster's commands on it need to know another one.
func TestKubeconfigListsCurrentServers(t *testing.T) {
	identity := Identity{DataDir: filepath.Join(t.TempDir(), "server"), Name: "s1", AdvertiseAddress: "192.0.2.1", ClusterName: "c"}
	if err := identity.Init(); err != nil {
		t.Fatal(err)
	}
	s := &controlPlane{config: Config{Identity: identity}, logger: slog.New(slog.DiscardHandler)}
	grpc := func() []string {
		access, err := kubeconfig.Load(identity.Kubeconfig())
		if err != nil {
			t.Fatal(err)
		}
		return access.GRPC
	}
	all := []string{"192.0.2.1:6442", "192.0.2.2:6442"}
	s.updateKubeconfigServers(all)
	if got := grpc(); !slices.Equal(got, all) {
		t.Errorf("it names %q", got)
	}
	s.config.AdvertiseAddress = "192.0.2.3" // what the file names is not this server
	s.updateKubeconfigServers([]string{"192.0.2.3:6442"})
	if got := grpc(); !slices.Equal(got, all) {
		t.Errorf("it led elsewhere, and names %q now", got)
	}
}

// Who starts the first server looks at its log, and needs the kubeconfig next.
func TestNewClusterNamesItsKubeconfig(t *testing.T) {
	identity := Identity{DataDir: filepath.Join(t.TempDir(), "server"), Name: "s1", AdvertiseAddress: "192.0.2.1", ClusterName: "c"}
	var log bytes.Buffer
	for _, want := range []bool{true, false} { // it is formed once
		log.Reset()
		if _, err := identity.ensure(t.Context(), slog.New(slog.NewTextHandler(&log, nil)), "", false); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(log.String(), "KUBECONFIG="+identity.Kubeconfig()) != want {
			t.Errorf("said %q", &log)
		}
	}
}

// A host that is renamed keeps its server. A copy of the machine, which has another address,
// is no second one of the same name. The addresses must be outside the subnets of the host that runs the test,
// because a server replaces a lost address in such a subnet.
func TestServerOfARenamedHost(t *testing.T) {
	identity := Identity{DataDir: filepath.Join(t.TempDir(), "server"), Name: "name-before", AdvertiseAddress: "198.51.100.1", ClusterName: "c"}
	if err := identity.Init(); err != nil {
		t.Fatal(err)
	}
	start := func(name, address string) (string, error) {
		reuseToken := identity
		reuseToken.Name, reuseToken.AdvertiseAddress = name, address
		m, err := reuseToken.ensure(t.Context(), slog.New(slog.DiscardHandler), "", false)
		return m.Name, err
	}
	if name, err := start("", "198.51.100.1"); err != nil || name != "name-before" {
		t.Errorf("renamed: %q, %v", name, err)
	}
	if _, err := start("", "198.51.100.2"); err == nil || !strings.Contains(err.Error(), "if this machine is a clone") {
		t.Errorf("copied: %v", err)
	}
	if _, err := start("another", "198.51.100.1"); err == nil || !strings.Contains(err.Error(), "use --name name-before") {
		t.Errorf("another name was given: %v", err)
	}
}
