// Package memberaddr has the ports on which the members of a cluster listen.
package memberaddr

import (
	"net"
	"strconv"
)

// The ports of every member.
const (
	RESTPort              = 6443
	GRPCPort              = 6442
	RaftPort              = 6444
	GossipPort            = 7946
	NodeGossipPort        = GossipPort + 1 // of a node on the same machine as a server
	SchedulerPort         = 6445
	ControllerManagerPort = 6446
	// LocalPort is the loopback port on which a node forwards to a healthy API server.
	LocalPort = 6440
)

// LocalServer is the URL of LocalPort.
var LocalServer = "https://" + Join("127.0.0.1", LocalPort)

// Join joins a host and one of the ports.
func Join(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// JoinAll joins hosts and a port.
func JoinAll(hosts []string, port int) []string {
	var out []string
	for _, host := range hosts {
		out = append(out, Join(host, port))
	}
	return out
}

// REST returns the Kubernetes API's address on a server whose gRPC address is given. An address at any other port serves
// both APIs.
func REST(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil || port != strconv.Itoa(GRPCPort) {
		return address
	}
	return Join(host, RESTPort)
}
