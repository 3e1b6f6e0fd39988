package node

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/randtest"
)

func TestNodeIPs(t *testing.T) {
	for given, want := range map[string]string{
		"": " invalid IP", "10.0.0.5": "10.0.0.5 invalid IP", "10.0.0.5, fd77::5": "10.0.0.5 fd77::5", "fd77::5,10.0.0.5": "fd77::5 10.0.0.5",
	} {
		if first, second, err := addresses(given); err != nil || first+" "+second.String() != want {
			t.Errorf("%q: %s %s, %v; want %s", given, first, second, err, want)
		}
	}
	for _, given := range []string{"10.0.0.5,10.0.0.6", "fd77::5,", ",10.0.0.5", "10.0.0.5,fd77::5,fd77::6"} {
		if _, _, err := addresses(given); err == nil {
			t.Errorf("%q is taken", given)
		}
	}
}

// TestFollowAddress changes a machine's addresses under its agent.
func TestFollowAddress(t *testing.T) {
	first, second, other := netip.MustParseAddr("10.0.0.5"), netip.MustParseAddr("10.0.0.9"), netip.MustParseAddr("172.16.0.1")
	for name, test := range map[string]struct {
		eth0     []netip.Addr // after the change
		route    netip.Addr
		floating map[netip.Addr]bool
		// fixed is the address from --node-ip.
		fixed, substitute netip.Addr
		want              netip.Addr
	}{
		"nothing changes":                  {eth0: []netip.Addr{first}, route: first},
		"a VPN takes the default route":    {eth0: []netip.Addr{first}, route: other},
		"another address":                  {eth0: []netip.Addr{second}, route: second, want: second},
		"another address without a route":  {eth0: []netip.Addr{second}, want: second},
		"another device has the route now": {route: other, want: other},
		"the network is down":              {},
		"only a load balancer's is left":   {eth0: []netip.Addr{other}, route: other, floating: map[netip.Addr]bool{other: true}},
		"another address beside that":      {eth0: []netip.Addr{other, second}, route: other, floating: map[netip.Addr]bool{other: true}, want: second},
		"its own look like such":           {eth0: []netip.Addr{second}, route: second, floating: map[netip.Addr]bool{first: true, second: true}, want: second},
		"--node-ip names the address":      {eth0: []netip.Addr{second}, route: second, fixed: first},
		"--node-ip has a substitute":       {eth0: []netip.Addr{second}, fixed: first, substitute: second, want: second},
		"--node-ip has returned":           {eth0: []netip.Addr{first, second}, fixed: second, want: second},
	} {
		t.Run(name, func(t *testing.T) {
			randtest.Bubble(t, func(t *testing.T) {
				eth0, route := []netip.Addr{first}, first
				changes := make(chan struct{}, 1)
				m := machine{
					device: func(ip netip.Addr) (string, error) {
						if slices.Contains(eth0, ip) {
							return "eth0", nil
						}
						return "", nil
					},
					addresses: func(string) ([]netip.Addr, error) { return eth0, nil },
					floating:  func(string) (map[netip.Addr]bool, error) { return test.floating, nil },
					route: func() (netip.Addr, error) {
						if !route.IsValid() {
							return route, errors.New("network is unreachable")
						}
						return route, nil
					},
					changes: changes,
				}
				if test.fixed.IsValid() {
					m = m.fixed(test.fixed, func() netip.Addr { return test.substitute })
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				begun, after := time.Now(), 10*time.Second
				time.AfterFunc(after, func() {
					eth0 = nil // as long as there is neither the old address nor the new one
					changes <- struct{}{}
					time.Sleep(settleDelay / 2)
					eth0, route = test.eth0, test.route
				})
				err := followAddress(ctx, slog.New(slog.DiscardHandler), first, m)
				var moved movedError
				errors.As(err, &moved)
				if moved.to != test.want || (err != nil) != test.want.IsValid() {
					t.Errorf("got %v, want %v", err, test.want)
				}
				if took := time.Since(begun) - after; err != nil && took > settleDelay {
					t.Errorf("the change was noticed after %s", took)
				}
			})
		})
	}
}
