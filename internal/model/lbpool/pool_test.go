package lbpool_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/lbpool"
)

func TestParsePoolRefuses(t *testing.T) {
	for entry, want := range map[string]string{
		"192.168.1.400":               `"192.168.1.400" is not a valid address range; use a range like 192.168.1.240-192.168.1.250 or 192.168.1.240/28`,
		"192.168.1.240-250":           "is not a valid address range",
		"":                            "is not a valid address range",
		"192.168.1.1/24":              "did you mean 192.168.1.0/24?",
		"192.168.1.9-192.168.1.1":     "did you mean 192.168.1.1-192.168.1.9?",
		"192.168.1.9-2001:db8::1":     "use a separate range for each family",
		"127.0.0.5":                   "127.0.0.0/8 is a reserved range",
		"10.0.0.0-240.0.0.0":          "is a reserved range",
		"fe80::1":                     "fe80::/10 is a reserved range",
		"192.168.1.9,192.168.1.0/28":  "192.168.1.9 and 192.168.1.0/28 overlap: list each address only once",
		"fe80::1%eth0-fe80::2%eth0":   "is not a valid address range",
		"192.168.1.9, 192.168.1.9/32": "overlap: list each address only once",
	} {
		if _, err := lbpool.ParsePool(strings.Split(entry, ",")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", entry, err, want)
		}
	}
}

func TestFree(t *testing.T) {
	p, err := lbpool.ParsePool([]string{"192.168.0.254-192.168.1.2", "192.168.9.255", "2001:db8::/126"})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	taken := map[netip.Addr]bool{}
	for _, six := range []bool{false, true} {
		for {
			a := p.Free(six, func(a netip.Addr) bool { return taken[a] })
			if !a.IsValid() {
				break
			}
			if !p.Contains(a) {
				t.Errorf("%s is given, and not in the pool", a)
			}
			taken[a], got = true, append(got, a.String())
		}
	}
	if want := "192.168.0.254 192.168.1.1 192.168.1.2 192.168.9.255 2001:db8::1 2001:db8::2 2001:db8::3"; strings.Join(got, " ") != want {
		t.Errorf("it has %v, want %s", got, want)
	}
	if p.Contains(netip.MustParseAddr("192.168.1.0")) || p.Contains(netip.MustParseAddr("192.168.1.3")) {
		t.Error("it has a network's own address, or one behind its end")
	}
}

func TestCheckCluster(t *testing.T) {
	p, err := lbpool.ParsePool([]string{"10.244.7.1-10.244.7.9"})
	if err != nil {
		t.Fatal(err)
	}
	pods, services := []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}, []netip.Prefix{netip.MustParsePrefix("10.96.0.0/12")}
	if err := p.CheckCluster(pods, services); err == nil || !strings.Contains(err.Error(), "--load-balancer-pool 10.244.7.1-10.244.7.9: the range overlaps the pod CIDR 10.244.0.0/16") {
		t.Errorf("a pool within the pods' range: %v", err)
	}
	if err := p.CheckCluster(services, nil); err != nil {
		t.Errorf("a pool beside it: %v", err)
	}
}

// Whoever gives a whole network would take its router's traffic.
func TestCheckTaken(t *testing.T) {
	taken := map[netip.Addr]string{netip.MustParseAddr("192.168.1.1"): "a gateway's", netip.MustParseAddr("192.168.1.20"): "this machine's"}
	for entry, want := range map[string]string{
		"192.168.1.0/24":              "--load-balancer-pool 192.168.1.0/24: 192.168.1.1 is a gateway's address; use unused addresses",
		"192.168.1.20":                "192.168.1.20 is this machine's address",
		"192.168.1.240-192.168.1.250": "",
	} {
		p, err := lbpool.ParsePool([]string{entry})
		if err != nil {
			t.Fatal(err)
		}
		if err := p.CheckTaken(taken); (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", entry, err, want)
		}
	}
}
