package doctor_test

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/network/connectivity"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/distro"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/doctor"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	"github.com/musterhq/muster/cmd/muster/internal/host/firewall"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodefault"
)

func reads[T any](value T) doctor.Reading[T] {
	return func(context.Context) (T, error) { return value, nil }
}

func fails[T any](err error) doctor.Reading[T] {
	return func(context.Context) (value T, _ error) { return value, err }
}

var options = map[string]string{
	"OVERLAY_FS": "y", "BRIDGE": "y", "VETH": "y", "VXLAN": "y", "NF_TABLES": "y", "NF_CONNTRACK": "y", "NFT_MASQ": "y", "NFT_NAT": "y", "NFT_NUMGEN": "y",
	"NFT_CT": "y", "NFT_FIB_IPV4": "y", "NFT_REJECT_IPV4": "y", "NF_TABLES_BRIDGE": "m", "IP_MULTIPLE_TABLES": "y",
}

// without returns the options but one.
func without(name string) map[string]string {
	out := map[string]string{}
	for k, v := range options {
		if k != name {
			out[k] = v
		}
	}
	return out
}

// healthy is a node on which all is well.
func healthy() doctor.Machine {
	return doctor.Machine{
		Kernel:     reads(doctor.Kernel{Release: "6.1", Options: options}),
		Cgroups:    reads(doctor.Cgroups{Version: 2, Controllers: []string{"cpuset", "cpu", "memory", "pids"}}),
		Containerd: reads("containerd://1.7.0"),
		Sockets:    reads([]doctor.Socket{socket("0.0.0.0:6443", "muster"), socket("127.0.0.53:53", "resolved"), socket("127.0.0.1:10250", "x"), socket("0.0.0.0:80", "nginx")}),
		Firewalls:  reads(firewall.Plan{Changes: []firewall.Change{{Firewall: "ufw"}}}),
		Forwarding: reads(firewall.Plan{Docker: []string{"iptables"}}),
		Path:       reads(podnetwork.Path{Device: "eth0", MTU: 1500, Room: 1450, Overlay: 1450}),
		Addresses:  reads(doctor.Addresses{Machine: []clusternetwork.Network{reached("192.168.1.0/24")}}),
		Pressure:   reads(node.Pressure{}),
		Sync:       reads(time.Millisecond),
		Clock:      reads(true),
		Members:    reads(doctor.Members{Endpoints: []doctor.Endpoint{{Member: "s1", Address: "10.0.0.1:6443"}}}),
		Peers:      reads([]doctor.PeerProbe{{Node: "n2"}}),
		DNS:        reads("10.96.0.10:53"),
	}
}

// lacks returns the plan for a ufw that lacks a rule.
func lacks(known bool) doctor.Reading[firewall.Plan] {
	step := firewall.Step{Command: []string{"ufw", "allow", "in", "on", "muster0"}}
	return reads(firewall.Plan{Changes: []firewall.Change{{Firewall: "ufw", Steps: []firewall.Step{step}, Forwards: true, Known: known}}})
}

func reached(prefix string) clusternetwork.Network {
	return clusternetwork.Network{Prefix: netip.MustParsePrefix(prefix), Device: "eth0"}
}

func socket(address, program string) doctor.Socket {
	return doctor.Socket{Address: netip.MustParseAddrPort(address), Program: program, PID: 7}
}

// Each machine has one fault, and only its check says so, with what to do.
func TestExamine(t *testing.T) {
	const failed, warning = doctor.Failed, doctor.Warning
	for name, test := range map[string]struct {
		fault        func(*doctor.Machine)
		check        string
		status       health.Status
		want, remedy string
	}{
		"no overlay": {func(m *doctor.Machine) {
			m.Kernel = reads(doctor.Kernel{Release: "6.1", Options: without("OVERLAY_FS"), Distro: distro.Ubuntu})
		}, "kernel", failed, "lacks overlay.", "linux-modules-extra-6.1"},
		"no overlay, and no need for it": {func(m *doctor.Machine) {
			m.Kernel = reads(doctor.Kernel{Options: without("OVERLAY_FS"), Snapshotter: "native"})
		}, "", "", "", ""},
		"no services": {func(m *doctor.Machine) { m.Kernel = reads(doctor.Kernel{Options: without("NFT_NUMGEN")}) }, "kernel", failed, "lacks nft_numgen.", "modules"},
		"no filter on bridges": {func(m *doctor.Machine) {
			m.Kernel = reads(doctor.Kernel{Options: without("NF_TABLES_BRIDGE")})
		}, "kernel", failed, "lacks CONFIG_NF_TABLES_BRIDGE.", "Use a kernel"},
		"no WireGuard": {func(m *doctor.Machine) {
			m.Kernel = reads(doctor.Kernel{Options: options, NoWireGuard: errors.New("there is no TUN")})
		}, "kernel", warning, "there is no TUN", "overlay: vxlan"},
		"module not installed": {func(m *doctor.Machine) {
			o := without("VXLAN")
			o["VXLAN"] = "m"
			m.Kernel = reads(doctor.Kernel{Options: o, Modules: map[string]bool{"veth": true}, Installed: true, Distro: distro.Debian})
		}, "kernel", failed, "lacks vxlan.", "apt install"},
		"Docker without iptables extensions": {func(m *doctor.Machine) {
			m.Kernel = reads(doctor.Kernel{Release: "6.12", Options: options, BesideDocker: true, Distro: distro.RHEL})
		}, "kernel", failed, "lacks xt_conntrack, xt_mark.", "dnf install kernel-modules-extra-6.12"},
		"no policies":   {func(m *doctor.Machine) { m.Kernel = reads(doctor.Kernel{Options: without("NFT_FIB_IPV4")}) }, "kernel", failed, "lacks nft_fib_ipv4.", "modules"},
		"silent kernel": {func(m *doctor.Machine) { m.Kernel = reads(doctor.Kernel{Release: "6.1"}) }, "kernel", warning, "Cannot determine", "reboot"},
		"no cgroups":    {func(m *doctor.Machine) { m.Cgroups = reads(doctor.Cgroups{}) }, "cgroups", failed, "No cgroups", "systemd"},
		"no memory cgroup": {func(m *doctor.Machine) {
			m.Cgroups = reads(doctor.Cgroups{Version: 2, Controllers: []string{"cpu", "pids"}})
		}, "cgroups", failed, "lacks memory", "cgroup_enable=memory"},
		"no containerd": {func(m *doctor.Machine) {
			m.Containerd = fails[string](&doctor.Fault{Detail: "none", Remedy: "install"})
		}, "containerd", failed, "none", "install"},
		"another API":     {func(m *doctor.Machine) { m.Sockets = reads([]doctor.Socket{socket("127.0.0.1:6443", "k3s-server")}) }, "ports", failed, "Port 6443 is in use by k3s-server (process 7).", "Stop"},
		"a kubelet":       {func(m *doctor.Machine) { m.Sockets = reads([]doctor.Socket{socket("[::]:10250", "kubelet")}) }, "ports", failed, "10250", "Stop"},
		"a DNS server":    {func(m *doctor.Machine) { m.Sockets = reads([]doctor.Socket{socket("0.0.0.0:53", "dnsmasq")}) }, "ports", failed, "53", "bind-interfaces"},
		"somebody's port": {func(m *doctor.Machine) { m.Sockets = reads([]doctor.Socket{socket("0.0.0.0:7946", "")}) }, "ports", warning, "Port 7946 is in use.", "sudo"},
		"ufw":             {func(m *doctor.Machine) { m.Firewalls = lacks(false) }, "firewall", failed, "ufw is active", "muster firewall`. It makes this change:\n  ufw allow in on muster0"},
		"half a change":   {func(m *doctor.Machine) { m.Firewalls = lacks(true) }, "firewall", warning, "lacks some", "muster firewall"},
		"unsaved rules": {func(m *doctor.Machine) {
			m.Firewalls = reads(firewall.Plan{Changes: []firewall.Change{{Firewall: "iptables", Unsaved: "there is no file"}}})
		}, "firewall", warning, "until the next reboot", "there is no file"},
		"forwarding is closed":    {func(m *doctor.Machine) { m.Forwarding = lacks(false) }, "forwarding", failed, "ufw drops pod traffic", "muster firewall"},
		"forwarding is half open": {func(m *doctor.Machine) { m.Forwarding = lacks(true) }, "forwarding", warning, "node port", "muster firewall"},
		"Docker without the agent's rules": {func(m *doctor.Machine) {
			m.Forwarding = reads(firewall.Plan{Docker: []string{"iptables"}, Unattended: []string{"iptables"}})
		}, "forwarding", failed, "FORWARD chain of iptables", "MUSTER-FORWARD"},
		"the VXLAN port": {func(m *doctor.Machine) {
			m.Sockets = reads([]doctor.Socket{{Address: netip.MustParseAddrPort("0.0.0.0:4789"), Program: "x", VXLAN: true}})
		}, "ports", failed, "4789", "vxlan-port"},
		"a smaller MTU": {func(m *doctor.Machine) {
			m.Path = reads(podnetwork.Path{Device: "eth0", MTU: 1400, Room: 1350, Overlay: 1450})
		}, "mtu", failed, "large packets are dropped", "Restart the agent"},
		"a small MTU": {func(m *doctor.Machine) { m.Path = reads(podnetwork.Path{Device: "eth0", MTU: 1300, Room: 1250}) }, "mtu", warning, "leaves 1250", "1330"},
		"addresses in use": {func(m *doctor.Machine) {
			m.Addresses = reads(doctor.Addresses{Machine: []clusternetwork.Network{reached("10.0.0.0/8"), reached("10.100.1.0/24")}})
		}, "addresses", failed, "The Service CIDR 10.96.0.0/12 overlaps 10.100.1.0/24", "muster start --pod-cidr 172.16.0.0/16 --service-cidr 172.17.0.0/16"},
		"addresses of a cluster in use": {func(m *doctor.Machine) {
			m.Addresses = reads(doctor.Addresses{Formed: true, Machine: []clusternetwork.Network{reached("10.244.7.0/24")}})
		}, "addresses", failed, "The pod CIDR", "Renumber"},
		"a route for all private addresses": {func(m *doctor.Machine) {
			m.Addresses = reads(doctor.Addresses{Machine: []clusternetwork.Network{reached("10.0.0.0/8")}})
		}, "addresses", warning, "overlaps 10.0.0.0/8", "If there are any"},
		"a further range in use": {func(m *doctor.Machine) {
			m.Addresses = reads(doctor.Addresses{Formed: true, Machine: []clusternetwork.Network{reached("172.20.3.0/24")},
				Additional: []doctor.ServiceCIDR{{Name: "more", Range: netip.MustParsePrefix("172.20.0.0/16")}, {Name: "free", Range: netip.MustParsePrefix("172.21.0.0/16")}}})
		}, "addresses", warning, "The Service CIDR 172.20.0.0/16 overlaps 172.20.3.0/24", "kubectl delete servicecidr more"},
		"addresses of pods at a network plugin's device": {func(m *doctor.Machine) {
			m.Addresses = reads(doctor.Addresses{Formed: true, Plugins: true, Machine: []clusternetwork.Network{reached("10.244.7.0/24"), reached("10.100.1.0/24")}})
		}, "addresses", failed, "The Service CIDR", "muster start --service-cidr"},
		"a full disk":       {func(m *doctor.Machine) { m.Pressure = reads(node.Pressure{Disk: true, DiskThreshold: "5%"}) }, "resources", failed, "5%", "Free"},
		"a package waits":   {func(m *doctor.Machine) { m.PendingVersion = reads("/new/muster") }, "version", warning, "not in use", "ln -sfn /new/muster"},
		"a slow disk":       {func(m *doctor.Machine) { m.Sync = reads(50 * time.Millisecond) }, "disk speed", warning, "50ms", "SSD"},
		"a very slow disk":  {func(m *doctor.Machine) { m.Sync = reads(time.Second) }, "disk speed", failed, "1s", "SSD"},
		"a clock by itself": {func(m *doctor.Machine) { m.Clock = reads(false) }, "clock", warning, "not synchronized", "set-ntp"},
		"a silent server": {func(m *doctor.Machine) {
			m.Members = reads(doctor.Members{Endpoints: []doctor.Endpoint{{Member: "s2", Address: "10.0.0.2:6444", Err: context.DeadlineExceeded}}})
		}, "members", failed, "s2 cannot be reached at 10.0.0.2:6444: timed out.", "UDP 6447, 6448, 7946 and 7947"},
		"a blocked overlay": {func(m *doctor.Machine) {
			m.Peers = reads([]doctor.PeerProbe{{Node: "n2", Err: errors.New("allow UDP 8472")}, {Node: "n3", Err: connectivity.ErrNoPing}})
		}, "pod network", failed, "To n2: allow UDP 8472.", "firewalls"},
		"a blocked direct path": {func(m *doctor.Machine) {
			m.Peers = reads([]doctor.PeerProbe{{Node: "n2", Path: "WireGuard through the relay 10.0.0.1:6447", Warning: "UDP 6448 is blocked"}})
		}, "pod network", warning, "n2 (WireGuard through the relay 10.0.0.1:6447): UDP 6448 is blocked.", ""},
		"one relay is blocked": {func(m *doctor.Machine) {
			m.WireGuard = reads(doctor.WireGuard{Implementation: "wireguard-go", Relays: []doctor.Endpoint{{Address: "10.0.0.1:6447"}, {Address: "10.0.0.2:6447", Err: context.DeadlineExceeded}}})
		}, "wireguard", warning, "10.0.0.2:6447 does not respond: timed out.", "UDP 6447"},
		"all relays are blocked": {func(m *doctor.Machine) {
			m.WireGuard = reads(doctor.WireGuard{Implementation: "wireguard-go", Tunnelled: true, Relays: []doctor.Endpoint{{Address: "10.0.0.1:6447", Err: context.DeadlineExceeded}}})
		}, "wireguard", failed, "10.0.0.1:6447 does not respond", "UDP 6447"},
		"no ping": {func(m *doctor.Machine) {
			m.Peers = reads([]doctor.PeerProbe{{Node: "n2", Err: connectivity.ErrNoPing}})
		}, "pod network", warning, "not tested", ""},
		"blocked pods": {func(m *doctor.Machine) {
			m.Traffic = reads([]connectivity.Fault{{Reason: nodefault.DNSBlocked, Message: "no DNS"}})
		}, "pod traffic", failed, "No DNS.", ""},
		"a failing node":      {func(m *doctor.Machine) { m.Failures = reads([]string{"no /dev/net/tun"}) }, "service", failed, "/dev/net/tun", "retries"},
		"no list":             {func(m *doctor.Machine) { m.Members = reads(doctor.Members{Unlisted: errors.New("x")}) }, "members", failed, "No server returned", "muster status"},
		"no DNS":              {func(m *doctor.Machine) { m.DNS = fails[string](&doctor.Fault{Detail: "silent", Remedy: "start"}) }, "dns", failed, "silent", "start"},
		"not root":            {func(m *doctor.Machine) { m.Forwarding = fails[firewall.Plan](fs.ErrPermission) }, "forwarding", warning, "requires root", "sudo"},
		"nobody knows":        {func(m *doctor.Machine) { m.Clock = fails[bool](errors.New("broken")) }, "clock", warning, "Not checked: broken", ""},
		"no fault, no check":  {func(m *doctor.Machine) { m.DNS = nil }, "", "", "", ""},
		"no fault whatsoever": {func(*doctor.Machine) {}, "", "", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			m := healthy()
			test.fault(&m)
			found := false
			for _, f := range doctor.Examine(t.Context(), m) {
				if f.Check != test.check {
					if f.Status != doctor.OK || f.Remedy != "" {
						t.Errorf("%+v without reason", f)
					}
					continue
				}
				found = true
				if f.Status != test.status || !strings.Contains(f.Detail, test.want) || !strings.Contains(f.Remedy, test.remedy) {
					t.Errorf("got %+v", f)
				}
			}
			if !found && test.check != "" {
				t.Errorf("no check %s", test.check)
			}
		})
	}
}
