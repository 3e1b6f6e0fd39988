//go:build long

package distros_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/integration/framework/machines"
)

// tailscaled installs a service that imitates Tailscale between 10.0.0.N and one peer. Its tun device has a /32
// address, the routes are in table 52, and the device disappears when the service stops.
const tailscaled = `cat >/etc/systemd/system/tailscaled.service <<'END'
[Service]
ExecStart=socat UDP-DATAGRAM:10.0.0.%[2]d:41641,bind=:41641 TUN,tun-name=tailscale0,iff-no-pi,iff-up
ExecStartPost=sh -c 'until ip link set tailscale0 mtu 1280 up; do sleep 0.1; done'
ExecStartPost=ip address add 100.64.0.%[1]d/32 dev tailscale0
ExecStartPost=ip route add 100.64.0.%[2]d dev tailscale0 table 52
END
ip rule add priority 5270 table 52
nft 'table ip nat-router { chain input { type filter hook input priority 0; iif eth0 udp dport 41641 accept; iif eth0 drop; }; }'
nft 'table ip tailscale {
	chain input { type filter hook input priority 0; iifname != { lo, tailscale0 } ip saddr 100.64.0.0/10 drop; }
	chain forward { type filter hook forward priority 0; oifname tailscale0 ip saddr 100.64.0.0/10 drop; }
}'
systemctl start tailscaled`

// magicDNS imitates Tailscale's name server.
const magicDNS = `ip address add 100.100.100.100/32 dev lo
systemd-run -p Type=forking dnsmasq --no-resolv --bind-interfaces --listen-address 100.100.100.100 --address /ts.net/web.example/100.64.0.9`

// TestTailscale follows docs/how-to/tailscale.md.
func TestTailscale(t *testing.T) {
	site := machines.New(t)
	server := &site.BootFresh(t, "server", "10.0.0.1").Shell
	host := &site.BootFresh(t, "host", "10.0.0.2").Shell
	server.Must(t, fmt.Sprintf(tailscaled, 1, 2))
	host.Must(t, fmt.Sprintf(tailscaled, 2, 1))
	install := installer(t, "deb", "1.0.0")
	server.Must(t, install+"--set advertise-address=100.64.0.1")
	token := server.Must(t, "muster token create --role node 2>/dev/null")
	host.Must(t, install+"--role node --set node-ip=100.64.0.2 --join "+token)
	server.Must(t, loadImage)
	startWeb(t, server, "server")
	startWeb(t, server, "host")
	check := func() {
		t.Helper()
		awaitTraffic(t, server, "server", "host")
		awaitTraffic(t, server, "host", "server")
		server.Must(t, "kubectl get nodes -o wide", "100.64.0.1", "100.64.0.2")
	}
	check()
	server.Must(t, "kubectl exec host -- busybox ip link show eth0", "mtu 1230")

	for m, unit := range map[*machines.Shell]string{server: "muster", host: "muster-agent"} {
		invocation := "systemctl show -p InvocationID " + unit
		before := m.Must(t, invocation)
		m.Must(t, "systemctl stop tailscaled; test ! -e /sys/class/net/muster-vxlan; systemctl start tailscaled")
		check()
		m.Must(t, invocation, before)

		// At boot, Muster may start before the address exists.
		m.Must(t, "systemctl stop tailscaled "+unit+"; systemctl --no-block start "+unit)
		m.Wait(t, "journalctl -o cat _SYSTEMD_INVOCATION_ID=$("+invocation+" --value)", "is not on any network interface")
		m.Must(t, "systemctl start tailscaled")
		check()
		m.Wait(t, "muster doctor", "The MTU of tailscale0 is 1280")
	}

	// MagicDNS serves only its domain (tailscale#6651), or replaces the machine's name servers (tailscale#1003).
	const lookUp = "kubectl exec host -- busybox nslookup -type=a "
	host.Must(t, machines.Unpack("dnsmasq")+magicDNS)
	server.Must(t, `kubectl -n kube-system create configmap coredns-custom --from-literal tailnet.server=$'ts.net {\nforward . 100.100.100.100\n}'`)
	server.Wait(t, lookUp+"nas.example.ts.net.", "100.64.0.9")
	host.Must(t, "echo nameserver 100.100.100.100 >/etc/resolv.conf")
	server.Wait(t, lookUp+"web.example.", "100.64.0.9")

	// An exit node's default route takes precedence over the routes to the pods.
	host.Must(t, "ip route add throw 10.0.0.0/24 table 52; ip route add default dev tailscale0 table 52")
	host.Must(t, fails("muster doctor | tee advice"), "Routing table 52")
	host.Must(t, "grep ' ip rule add ' advice | sh")
	check()
}
