package doctor

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/services/apiserver"
)

// Socket is a listening TCP or UDP socket.
type Socket struct {
	Address netip.AddrPort
	// Program and PID are empty if the caller may not inspect the process.
	Program string
	PID     int
	// VXLAN is true if the socket is on the port that the node needs for VXLAN.
	VXLAN bool
}

// self is the name of our own processes.
const self = "muster"

const dnsPort = 53

// ports maps each port that Muster listens on to a test for conflicting listen addresses.
var ports = map[int]func(netip.Addr) bool{
	apiserver.PortDashboard:          anywhere,
	memberaddr.GRPCPort:              anywhere,
	memberaddr.RESTPort:              anywhere,
	memberaddr.RaftPort:              anywhere,
	memberaddr.SchedulerPort:         anywhere,
	memberaddr.ControllerManagerPort: anywhere,
	memberaddr.GossipPort:            anywhere,
	memberaddr.NodeGossipPort:        notLoopback,
	nodelink.AgentPort:               notLoopback,
	memberaddr.LocalPort:             anywhere,
	podnetwork.HealthPort:            anywhere,
	// The cluster's DNS listens on a dedicated address.
	dnsPort: netip.Addr.IsUnspecified,
}

func anywhere(netip.Addr) bool      { return true }
func notLoopback(a netip.Addr) bool { return !a.IsLoopback() }

func evaluatePorts(sockets []Socket) Finding {
	var taken []string
	var dns, unknown, fixed, vxlan bool
	for _, s := range sockets {
		port := int(s.Address.Port())
		clash := ports[port]
		if s.VXLAN {
			clash = anywhere
		}
		if clash == nil || !clash(s.Address.Addr()) || s.Program == self {
			continue
		}
		by := fmt.Sprintf("Port %d is in use by %s (process %d).", port, s.Program, s.PID)
		if s.Program == "" {
			by, unknown = fmt.Sprintf("Port %d is in use.", port), true
		}
		dns, vxlan = dns || port == dnsPort, vxlan || s.VXLAN
		fixed = fixed || port != apiserver.PortDashboard
		taken = append(taken, by)
	}
	slices.Sort(taken)
	f := Finding{Status: Failed, Detail: lines(slices.Compact(taken)...), Remedy: "Stop that program or use another machine: Muster's ports are fixed."}
	switch {
	case len(taken) == 0:
		return passed("Muster's ports are free or in use by Muster.")
	case unknown:
		f.Status, f.Remedy = Warning, "Run `sudo muster doctor` to identify the program: it may be Muster."
	case !fixed:
		f.Status, f.Remedy = Warning, "A server on this machine runs without the dashboard, unless you set dashboard-port to a free port."
	case vxlan:
		f.Remedy = lines("Stop that program or use another machine.", "Only the VXLAN port can be changed: set vxlan-port on all nodes.")
	case dns:
		f.Remedy = lines(f.Remedy, "A program can keep port 53 if it binds to specific addresses (dnsmasq: bind-interfaces).")
	}
	return f
}

// readSockets lists the sockets on Muster's ports. vxlanPort is 0 for the default.
func readSockets(vxlanPort int) Reading[[]Socket] {
	return func(context.Context) ([]Socket, error) {
		inUse := podnetwork.VXLANPortInUse()
		if inUse != 0 && cmp.Or(vxlanPort, inUse) == inUse { // The node has the port, with a socket without a process.
			return listSockets(-1)
		}
		return listSockets(cmp.Or(vxlanPort, podnetwork.VXLANPort))
	}
}

func listSockets(vxlanPort int) ([]Socket, error) {
	var out []Socket
	inodes := map[string][]int{} // indexes of out
	for _, protocol := range []string{"tcp", "tcp6", "udp", "udp6"} {
		content, err := os.ReadFile("/proc/self/net/" + protocol)
		if errors.Is(err, fs.ErrNotExist) {
			continue // no IPv6
		}
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(string(content)) {
			address, inode, ok := listening(line)
			isVXLAN := int(address.Port()) == vxlanPort && strings.HasPrefix(protocol, "udp")
			if ok && (isVXLAN || ports[int(address.Port())] != nil) {
				inodes[inode] = append(inodes[inode], len(out))
				out = append(out, Socket{Address: address, VXLAN: isVXLAN})
			}
		}
	}
	if len(out) > 0 {
		findOwners(out, inodes)
	}
	return out, nil
}

// The states of a TCP socket that listens and of a UDP socket without a peer, in
// /proc/net.
const (
	tcpListen = "0A"
	udpOpen   = "07"
)

// listening parses a line of /proc/net/tcp or a similar file; see proc_pid_net(5).
func listening(line string) (address netip.AddrPort, inode string, ok bool) {
	f := strings.Fields(line)
	if len(f) < 10 || (f[3] != tcpListen && f[3] != udpOpen) {
		return netip.AddrPort{}, "", false
	}
	host, port, _ := strings.Cut(f[1], ":")
	number, err := strconv.ParseUint(port, 16, 16)
	raw, errHost := hex.DecodeString(host)
	if err != nil || errHost != nil || len(raw)%4 != 0 {
		return netip.AddrPort{}, "", false
	}
	for word := range slices.Chunk(raw, 4) {
		slices.Reverse(word) // each word is in host byte order
	}
	ip, ok := netip.AddrFromSlice(raw)
	return netip.AddrPortFrom(ip.Unmap(), uint16(number)), f[9], ok
}

// findOwners identifies the processes that own the sockets, as far as permissions allow.
func findOwners(sockets []Socket, inodes map[string][]int) {
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, path := range descriptors {
		target, err := os.Readlink(path)
		inode, ok := strings.CutPrefix(target, "socket:[")
		if err != nil || !ok {
			continue
		}
		for _, i := range inodes[strings.TrimSuffix(inode, "]")] {
			process := filepath.Dir(filepath.Dir(path))
			name, err := os.ReadFile(filepath.Join(process, "comm"))
			if err != nil {
				continue
			}
			sockets[i].Program = strings.TrimSpace(string(name))
			sockets[i].PID, _ = strconv.Atoi(filepath.Base(process))
		}
	}
}
