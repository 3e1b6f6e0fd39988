//go:build root

package announce_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/musterhq/muster/agent/network/announce"
	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/internal/testing/poll"
)

// announcing is the address for which this process answers, in the namespace that it was
// started in, instead of running tests.
const announcing = "TEST_ANNOUNCE"

func TestMain(m *testing.M) {
	if text := os.Getenv(announcing); text != "" {
		if err := answerFor(netip.MustParseAddr(text)); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
	}
	goleak.VerifyTestMain(m)
}

// answerFor answers until the process is killed.
func answerFor(address netip.Addr) error {
	wire := new(announce.Networks)
	// A new interface can use its IPv6 address only after duplicate address detection.
	if err := poll.Until(context.Background(), func() error {
		problems, err := wire.Answer([]netip.Addr{address}, time.Now().Add(time.Hour))
		if len(problems) > 0 {
			err = errors.Join(err, fmt.Errorf("problems: %v", problems))
		}
		return errors.Join(err, wire.Announce(address))
	}); err != nil {
		return err
	}
	fmt.Println("answers")
	select {}
}

// announceIn starts such a process in a namespace, and waits until it answers.
func announceIn(t *testing.T, ns *nettest.Namespace, address netip.Addr) (kill func()) {
	t.Helper()
	program := exec.CommandContext(context.Background(), "/proc/self/exe")
	program.Env = append(os.Environ(), announcing+"="+address.String())
	out, err := program.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	ns.Do(t, program.Start)
	kill = func() {
		_ = program.Process.Kill()
		_ = program.Wait()
	}
	t.Cleanup(kill)
	if said, err := bufio.NewReader(out).ReadString('\n'); said != "answers\n" {
		t.Fatalf("in %s it said %q, %v", ns.Name, said, err)
	}
	return kill
}

func command(t *testing.T, ns *nettest.Namespace, name string, args ...string) string {
	t.Helper()
	var out []byte
	ns.Do(t, func() (err error) {
		out, err = exec.CommandContext(t.Context(), name, args...).CombinedOutput()
		return err
	})
	return string(out)
}

// The process that answers for an address is killed, and the one of another machine follows: a
// client that knows the first reaches the second at once. Meanwhile the first kernel answers.
func TestClientFollowsTheAddress(t *testing.T) {
	for family, network := range map[string]struct{ address, one, two, client string }{
		"IPv4": {"192.168.77.200", "192.168.77.1/24", "192.168.77.2/24", "192.168.77.9/24"},
		"IPv6": {"fd77::200", "fd77::1/64", "fd77::2/64", "fd77::9/64"},
	} {
		t.Run(family, func(t *testing.T) {
			address := netip.MustParseAddr(network.address)
			one, two, client := nettest.New(t, "one"), nettest.New(t, "two"), nettest.New(t, "client")
			nettest.Switch(t, map[*nettest.Namespace]netip.Prefix{
				one: netip.MustParsePrefix(network.one), two: netip.MustParsePrefix(network.two), client: netip.MustParsePrefix(network.client),
			})
			for _, ns := range []*nettest.Namespace{one, two} {
				// As with IPVS the address is on a device of its own.
				ns.Do(t, func() error { return os.WriteFile("/proc/sys/net/ipv4/conf/all/arp_ignore", []byte("1"), 0o600) })
				ns.AddAddress(t, "lo", netip.PrefixFrom(address, address.BitLen()))
				ns.Serve(t, netip.AddrPortFrom(address, 8080))
			}
			ask := func(timeout time.Duration) string {
				answer, err := client.Ask("tcp", netip.AddrPortFrom(address, 8080), timeout)
				if err != nil {
					return ""
				}
				return answer.Server
			}
			if who := ask(500 * time.Millisecond); who != "" {
				t.Fatalf("%s answers, and nobody said that it has the address", who)
			}
			forget := func() { command(t, client, "ip", "neighbour", "flush", "dev", "eth0") }
			announceIn(t, one, address)()
			one.Do(t, new(announce.Networks).Retain)
			forget()
			if who := ask(poll.Limit); who != one.Name {
				t.Fatalf("%q answers after the process was killed, want %s", who, one.Name)
			}
			if groups := command(t, one, "ip", "-6", "maddress"); address.Is6() && !strings.Contains(groups, "ff02::1:ff00:200") {
				t.Errorf("the interface has left the address's multicast group:\n%s", groups)
			}
			kill := announceIn(t, two, address)
			if who := ask(poll.Limit); who != two.Name {
				t.Fatalf("%q answers, want %s", who, two.Name)
			}
			kill()
			two.Do(t, announce.Remove)
			if left := command(t, two, "nft", "list", "ruleset") + command(t, two, "ip", "address"); strings.Contains(left, "muster") || strings.Contains(left, "ff02:") {
				t.Errorf("left after Remove:\n%s", left)
			}
			one.Do(t, new(announce.Networks).Retain)
			t.Log(command(t, one, "nft", "list", "ruleset"))
			forget()
			if who := ask(500 * time.Millisecond); who != "" {
				t.Errorf("%s still answers for an address that another machine announced", who)
			}
		})
	}
}

// An address that is over is not answered for, and neither is one of another network.
func TestRespondingStops(t *testing.T) {
	address := netip.MustParseAddr("192.168.77.200")
	one, client := nettest.New(t, "one"), nettest.New(t, "client")
	nettest.Switch(t, map[*nettest.Namespace]netip.Prefix{
		one: netip.MustParsePrefix("192.168.77.1/24"), client: netip.MustParsePrefix("192.168.77.9/24"),
	})
	one.Do(t, func() error {
		wire := new(announce.Networks)
		elsewhere := netip.MustParseAddr("192.168.78.200")
		problems, err := wire.Answer([]netip.Addr{address, elsewhere}, time.Now())
		if len(problems) != 1 || problems[0] != (announce.Problem{Address: elsewhere}) {
			t.Errorf("of no network are %v", problems)
		}
		if _, err := client.Ask("tcp", netip.AddrPortFrom(address, 8080), 500*time.Millisecond); err == nil {
			t.Error("an address that is over is answered for")
		}
		return errors.Join(err, wire.Close())
	})
}

// A DHCP server gave the address to somebody, say.
func TestAnotherMachineHasTheAddress(t *testing.T) {
	address := netip.MustParseAddr("192.168.77.200")
	one, other := nettest.New(t, "one"), nettest.New(t, "other")
	nettest.Switch(t, map[*nettest.Namespace]netip.Prefix{
		one: netip.MustParsePrefix("192.168.77.1/24"), other: netip.MustParsePrefix("192.168.77.9/24"),
	})
	other.AddAddress(t, "lo", netip.PrefixFrom(address, address.BitLen()))
	one.Do(t, func() error {
		wire := &announce.Networks{ScanInterval: 100 * time.Millisecond}
		var problems []announce.Problem
		err := poll.Until(t.Context(), func() (err error) {
			if problems, err = wire.Answer([]netip.Addr{address}, time.Now().Add(time.Hour)); err == nil && len(problems) == 0 {
				return errors.New("no address conflict is reported")
			}
			return err
		})
		if len(problems) != 1 || problems[0].Address != address || problems[0].ConflictingMAC == "" {
			t.Errorf("what keeps clients from the address: %v", problems)
		}
		return errors.Join(err, wire.Close())
	})
}
