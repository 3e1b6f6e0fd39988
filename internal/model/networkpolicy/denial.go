package networkpolicy

import (
	"net/netip"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
)

const (
	// DenialReason is the reason of the event that a node records for the pod whose policies deny a connection.
	DenialReason = "NetworkPolicy"
	// DenialInterval is how often the node repeats that event while the attempts continue.
	DenialInterval = 10 * time.Minute
	// DenialConfirmation is when the node first repeats the event if the attempts have not paused. It exceeds the time for
	// which the kernel retransmits and then remembers a single connection attempt.
	DenialConfirmation = 150 * time.Second
)

// Reason names the policies that select a pod, none of which allows a connection.
type Reason struct {
	// Direction is "ingress" or "egress".
	Direction string
	Policies  []string
}

func (r *Reason) String() string {
	return "not allowed by any of the pod's " + r.Direction + " policies: " + strings.Join(r.Policies, ", ")
}

// Denial returns the message of the event for a denied connection, with its finding.
func (c *Cluster) Denial(from netip.Addr, to netip.AddrPort, protocol corev1.Protocol, why *Reason) error {
	connection := &finding.Connection{
		Protocol: string(protocol),
		From:     from.String(),
		To:       to.Addr().String(),
		ToName:   c.Name(to.Addr()),
		Port:     to.Port(),
		DNS:      to.Addr() == c.DNS,
		Policies: why.Policies,
	}
	denial := finding.Finding{Code: finding.NetworkPolicyDenies, Args: finding.Args{Connection: connection, Detail: why.String()}}
	return denial.Errorf("Denied %s from %s to %s, port %d: %s",
		protocol, Describe(connection.From, c.Name(from)), Describe(connection.To, connection.ToName), to.Port(), why)
}

// Describe returns an IP address with the result of Cluster.Name, which may be empty.
func Describe(address, name string) string {
	if name == "" {
		return address
	}
	return address + " (" + name + ")"
}
