package follow

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// servers returns members whose names are their hosts. A name that ends in ? has no leader.
func servers(names string) (members []*clusterv1.Member) {
	for name := range strings.FieldsSeq(names) {
		name, isolated := strings.CutSuffix(name, "?")
		m := &clusterv1.Member{Id: name, ApiAddress: name + ":6442", RestAddress: name + ":6443"}
		if isolated {
			m.State = clusterv1.MemberState_MEMBER_STATE_LEADERLESS
		}
		members = append(members, m)
	}
	return members
}

// responding returns a probe at which the hosts respond. The host x.example is the server x.
func responding(hosts string) probeFunc {
	return func(addresses []string) map[string]*x509.Certificate {
		found := map[string]*x509.Certificate{}
		for _, address := range addresses {
			host, _, _ := strings.Cut(address, ":")
			name := strings.TrimSuffix(host, ".example")
			if strings.Contains(" "+hosts+" ", " "+host+" ") {
				found[address] = &x509.Certificate{Subject: pkix.Name{CommonName: pki.ServerIdentity(name).User}, DNSNames: []string{name}}
			}
		}
		return found
	}
}

func record(server, grpc string) kubeconfig.Record {
	return kubeconfig.Record{Server: "https://" + server, GRPC: strings.Fields(grpc)}
}

func summary(r kubeconfig.Record) string {
	return strings.TrimPrefix(r.Server, "https://") + " | " + strings.Join(r.GRPC, " ")
}

func TestRecordFollowsTheServers(t *testing.T) {
	for name, test := range map[string]struct{ server, grpc, members, up, want string }{
		"servers joined":                    {"a:6443", "a:6442", "a b", "a b", "a:6443 | a:6442 b:6442"},
		"only port 6443 is open":            {"a:6443", "a:6443", "a b", "a b", "a:6443 | a:6443 b:6443"},
		"kubectl's server failed":           {"a:6443", "a:6442 b:6442", "a b", "b", "b:6443 | a:6442 b:6442"},
		"kubectl's server is cut":           {"a:6443", "a:6442 b:6442", "a? b", "a b", "b:6443 | a:6442 b:6442"},
		"a removed server responds":         {"a:6443", "a:6442 b:6442", "b c", "a b c", "b:6443 | b:6442 c:6442"},
		"no other server responds":          {"a:6443", "a:6442 b:6442", "a b", "", "a:6443 | a:6442 b:6442"},
		"a server's DNS name":               {"a.example:6443", "a.example:6443 a:6442", "a b", "a.example b", "a.example:6443 | a:6442 a.example:6443 b:6442"},
		"a removed server's name":           {"a.example:6443", "a.example:6443 a:6443 b:6443", "b", "b", "b:6443 | b:6443"},
		"a removed server, and no response": {"a:6443", "a:6442 b:6442", "b", "", "b:6443 | b:6442"},
		"a load balancer":                   {"lb:6443", "lb:6443", "a b", "a b", "lb:6443 | lb:6443"},
		"a load balancer on a host":         {"a:8443", "a:8443", "a b", "a b", "a:8443 | a:8443"},
		"kubectl's own address":             {"lb:6443", "a:6442", "a b", "a b", "lb:6443 | a:6442 b:6442"},
		"a tunnel":                          {"localhost:7443", "localhost:7443", "a b", "a b", "localhost:7443 | localhost:7443"},
		"a tunnel from machine init":        {"localhost:7443", "localhost:7443 a:6443", "b", "b", "localhost:7443 | localhost:7443 b:6443"},
		"the local API proxy":               {"127.0.0.1:6440", "a:6442 b:6442", "b", "b", "127.0.0.1:6440 | b:6442"},
	} {
		p := planner{record: record(test.server, test.grpc), members: servers(test.members), probe: responding(test.up)}
		next := p.next(false)
		if got := summary(next); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
		p.record = next
		if again := p.next(false); !reflect.DeepEqual(again, next) {
			t.Errorf("%s: a second update changes %+v to %+v", name, next, again)
		}
	}
}

func TestExportedRecordNamesOnlyMembers(t *testing.T) {
	for name, test := range map[string]struct{ server, grpc, members, up, want string }{
		"servers joined":              {"a:6443", "a:6442", "a b", "a b", "a:6443 | a:6442 b:6442"},
		"kubectl's server has left":   {"a:6443", "a:6442 b:6442 c:6442", "b c", "b c", "b:6443 | b:6442 c:6442"},
		"only port 6443 is open":      {"a:6443", "a:6443 b:6443", "b", "b", "b:6443 | b:6443"},
		"kubectl's server has failed": {"a:6443", "a:6442 b:6442", "a b", "b", "b:6443 | a:6442 b:6442"},
		"the local API proxy":         {"127.0.0.1:6440", "a:6442", "a b", "b", "b:6443 | a:6442 b:6442"},
		"all servers have moved":      {"127.0.0.1:6440", "old:6442", "a b", "a b", "a:6443 | a:6442 b:6442"},
		"a load balancer":             {"lb:6443", "lb:6443", "a b", "a b", "lb:6443 | lb:6443"},
		"a tunnel":                    {"localhost:7443", "localhost:7443", "a b", "a b", "localhost:7443 | localhost:7443"},
	} {
		p := planner{record: record(test.server, test.grpc), members: servers(test.members), probe: responding(test.up)}
		p.members = append(p.members, &clusterv1.Member{Id: "without-addresses"})
		if got := summary(p.exported()); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

func TestEveryServerIsReplacedInTurn(t *testing.T) {
	current := record("a:6443", "a:6443")
	for _, members := range []string{"a b c", "b c d", "c d e", "d e f"} {
		current = planner{record: current, members: servers(members), probe: responding(members)}.next(true)
	}
	if got, want := summary(current), "d:6443 | d:6443 e:6443 f:6443"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCurrentRecordNeedsNoProbe(t *testing.T) {
	p := planner{record: record("a:6443", "a:6442"), members: servers("a b"), probe: responding("a b")}
	p.record = p.next(true)
	p.probe = func(addresses []string) map[string]*x509.Certificate {
		t.Errorf("probed %v", addresses)
		return nil
	}
	p.next(true)
}

func TestServerKeepsItsAddressesOnOtherNetworks(t *testing.T) {
	p := planner{record: record("a:6443", "a:6442"), members: servers("a"), probe: responding("a")}
	p.record = p.next(true)
	for _, host := range []string{"v", "w", "x", "y", "a.example"} {
		p.members = []*clusterv1.Member{{Id: "a", ApiAddress: host + ":6442", RestAddress: host + ":6443"}}
		p.probe = responding("a.example")
		p.record = p.next(false)
	}
	if got, want := summary(p.record), "a.example:6443 | a.example:6442 y:6442 x:6442 w:6442"; got != want || p.record.ServerName != "kubernetes" {
		t.Errorf("got %s with the TLS name %q, want %s", got, p.record.ServerName, want)
	}
}

func TestFirewallClosesTheGRPCPort(t *testing.T) {
	p := planner{record: record("a:6443", "a:6443 a:6442"), members: servers("a b"), restOnly: true, probe: responding("a b")}
	if got, want := summary(p.next(true)), "a:6443 | a:6443 b:6443"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestServersBehindNATKeepTheirExternalAddresses(t *testing.T) {
	external := map[netip.Addr]netip.Addr{
		netip.MustParseAddr("10.0.0.1"): netip.MustParseAddr("192.0.2.1"),
		netip.MustParseAddr("10.0.0.2"): netip.MustParseAddr("192.0.2.2"),
	}
	p := planner{record: record("192.0.2.1:6443", "192.0.2.1:6443 10.0.0.1:6443"), members: servers("10.0.0.1"), probe: responding("")}
	p.externalIPs = func() map[netip.Addr]netip.Addr { return external }
	p.record = p.next(true)
	if got, want := summary(p.record), "192.0.2.1:6443 | 192.0.2.1:6443 10.0.0.1:6443"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	p.members = servers("10.0.0.2")
	if got, want := strings.Join(p.next(false).GRPC, " "), "10.0.0.2:6443 192.0.2.2:6443"; got != want {
		t.Errorf("after a replacement: got %s, want %s", got, want)
	}
}

func TestTunnelAdviceNamesOnlyServers(t *testing.T) {
	tunnel := record("localhost:7443", "localhost:7443 a:6443")
	if got := tunnelAdvice(tunnel); got != "" {
		t.Errorf("without logins: got %q", got)
	}
	tunnel.Members = map[string][]string{"a": {"a:6443"}}
	tunnel.Logins = map[string]kubeconfig.Login{"a": {Destination: "pi@a"}, "node": {Destination: "pi@node"}}
	if got := tunnelAdvice(tunnel); !strings.HasSuffix(got, "a current server: pi@a.\n") {
		t.Errorf("got %q", got)
	}
}
