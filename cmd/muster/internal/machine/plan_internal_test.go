package machine

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/membership/join"
)

// inspected returns machines from a text of the form "TARGET CIDR...; TARGET CIDR...".
func inspected(t *testing.T, text string) (machines []*machine) {
	t.Helper()
	for part := range strings.SplitSeq(text, ";") {
		fields := strings.Fields(part)
		target, err := ParseTarget(fields[0], nil)
		if err != nil {
			t.Fatal(err)
		}
		m := &machine{Target: target, hostname: target.Destination}
		m.Role = cmp.Or(m.Role, Both)
		for _, cidr := range fields[1:] {
			m.addresses = append(m.addresses, netip.MustParsePrefix(cidr))
		}
		machines = append(machines, m)
	}
	return machines
}

func TestPlan(t *testing.T) {
	plain := clusterState{id: "own", hasNodes: true, peers: []peer{{name: "first", address: netip.MustParseAddr("203.0.113.1"), server: true}}}
	encrypted := plain
	encrypted.wireGuard = true
	failed := plain
	failed.peers = append(failed.peers, peer{name: "old", address: netip.MustParseAddr("203.0.113.2"), server: true, down: true})
	for name, test := range map[string]struct {
		cluster  clusterState
		machines string
		change   func(*machine)
		// isOld is true for a release or a feature level without the setting overlay.
		isOld bool
		// want is part of the error, or of the last machine's settings and the warnings.
		want string
	}{
		"one network":    {machines: "a 10.0.0.1/24; b 10.0.0.2/24", want: "[name=b] []"},
		"node with DHCP": {machines: "a 10.0.0.1/24; b,role=node 10.0.0.2/24 fd00::2/64", want: "[name=b] []"},
		"one address":    {machines: "a 10.0.0.1/24", want: "[name=a] []"},
		"chosen address": {machines: "a,address=10.0.0.1 10.0.0.1/24", want: "[advertise-address=10.0.0.1 name=a] []"},
		"default route": {machines: "a 10.0.0.1/24 10.1.0.1/24", want: "[name=a] []",
			change: func(m *machine) { m.defaultSource = netip.MustParseAddr("10.0.0.1") }},
		"two in one subnet":                  {machines: "a 10.0.0.1/24; b,role=node 10.0.0.2/24 10.0.0.3/24", want: "[name=b node-ip=10.0.0.2]"},
		"list":                               {machines: "a,tls-san=[x,y],name=c 10.0.0.1/24", want: "name=c tls-san=[x,y]]"},
		"Vagrant":                            {machines: "a 10.0.2.15/24 192.168.56.1/24", want: "[advertise-address=192.168.56.1 name=a]"},
		"shared address":                     {machines: "a 10.9.0.1/24 10.0.0.1/24; b,role=node 10.9.0.1/24 10.0.0.2/24", want: "[name=b] []"},
		"VPN":                                {machines: "a 100.64.0.1/32; b 10.0.0.2/24 100.64.0.2/32", want: "[advertise-address=100.64.0.2 name=b] []"},
		"public":                             {machines: "a 2001:db8::1/64 203.0.113.1/24", want: "[name=a] []"},
		"release without the setting":        {machines: "a 10.0.0.1/24", isOld: true, want: "[name=a overlay=wireguard]"},
		"unconfirmed upgrade":                {cluster: encrypted, machines: "b 203.0.113.2/24", isOld: true, want: "[name=b overlay=wireguard]"},
		"chosen overlay":                     {machines: "a,overlay=vxlan 10.0.0.1/24; b 10.0.0.2/24", want: "[name=b overlay=vxlan]"},
		"plain node in an encrypted cluster": {cluster: encrypted, machines: "b,overlay=vxlan 203.0.113.2/24", want: "muster settings set overlay=vxlan"},
		"only a server":                      {machines: "a,role=server,overlay=wireguard 10.0.0.1/24", want: "name=a] []"},
		"same name":                          {machines: "a 10.0.0.1/24; a 10.0.0.2/24", want: "also named a"},
		"same address":                       {machines: "a 10.0.0.1/24; b 10.0.0.1/24", want: "also has the address"},
		"invalid name":                       {machines: "a_b 10.0.0.1/24", want: "not a valid name"},
		"foreign address":                    {machines: "a,address=203.0.113.1 10.0.0.1/24", want: "a,external-ip=203.0.113.1"},
		"server behind NAT":                  {machines: "a 203.0.113.1/24; b 192.168.1.2/24", want: "b,role=node"},
		"name in use":                        {cluster: plain, machines: "first 203.0.113.2/24", want: "also named first"},
		"address of a failed machine":        {cluster: failed, machines: "new 203.0.113.2/24", want: "muster machine remove old"},
		"unencrypted":                        {cluster: plain, machines: "b 203.0.113.2/24", want: "crosses a public network"},
		"NAT with VXLAN":                     {cluster: plain, machines: "b,role=node 192.168.1.2/24", want: "needs WireGuard"},
		"other overlay":                      {cluster: plain, machines: "b,overlay=wireguard 203.0.113.2/24", want: "do not use the overlay"},
		"two NATs":                           {cluster: encrypted, machines: "b,role=node 192.168.1.2/24; c,role=node 192.168.1.2/24", want: "[name=c] []"},
		"clock":                              {machines: "a 10.0.0.1/24", change: func(m *machine) { m.clockOffset = -time.Hour }, want: "clock differs"},
		"cloud": {machines: "a 10.0.0.1/24", want: "external-ip=203.0.113.1 name=a]",
			change: func(m *machine) { m.translated = netip.MustParseAddr("203.0.113.1") }},
		"member": {cluster: plain, machines: "a 203.0.113.1/24", want: "[] []",
			change: func(m *machine) { m.member = &join.Membership{Name: "first", ClusterID: "own"} }},
		"other cluster": {cluster: plain, machines: "a 203.0.113.2/24", want: "another cluster. After a restore, keep its data",
			change: func(m *machine) { m.member = &join.Membership{Name: "a", ClusterID: "other"} }},
	} {
		p := plan{cluster: test.cluster, machines: inspected(t, test.machines), hasOverlaySetting: !test.isOld}
		last := p.machines[len(p.machines)-1]
		if test.change != nil {
			test.change(last)
		}
		err := p.decide()
		got := fmt.Sprint(last.pairs(), p.warnings)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

func TestInvalidTargets(t *testing.T) {
	for _, text := range []string{"", "-v", "a,b", "a:22", "a,role=worker", "a,address=b", "a,join=x", "a,name=", "a,name=b\nc"} {
		if _, err := ParseTarget(text, nil); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestServerWhoseNodeWasDeleted(t *testing.T) {
	for _, test := range []struct {
		byDefault, want Role
		hasVolumes      bool
	}{{Both, Both, false}, {Node, Both, true}, {Node, Server, false}} {
		m := &machine{Role: test.byDefault, hasDefaultRole: true, succession: &succession{Name: "a", Role: Server}}
		m.inheritRole(test.hasVolumes)
		if m.Role != test.want || (m.Role == Server) != (len(m.succession.warnings) > 0) {
			t.Errorf("%+v: got %s with %q", test, m.Role, m.succession.warnings)
		}
	}
}
