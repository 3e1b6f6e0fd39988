package networkpolicy

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

const (
	// DenialReason is the reason of the event that a node records for the pod whose policies deny a connection.
	DenialReason = "NetworkPolicy"
	// DenialInterval is how often the node repeats that event while the attempts continue.
	DenialInterval = 10 * time.Minute
)

// Denial is a connection that NetworkPolicies have denied.
type Denial struct {
	Protocol corev1.Protocol
	From, To End
	Port     uint16
	// Why is the reason that Rules.Refused returns.
	Why string
}

// End is an IP address, with the result of Cluster.Name.
type End struct{ Address, Name string }

// String returns the address, and its owner if that is known.
func (e End) String() string {
	if e.Name == "" {
		return e.Address
	}
	return e.Address + " (" + e.Name + ")"
}

// String returns the message of the event. Do not reword it: servers of other versions parse it.
func (d Denial) String() string {
	return fmt.Sprintf("Denied %s from %s to %s, port %d: %s", d.Protocol, d.From, d.To, d.Port, d.Why)
}

var denialPattern = regexp.MustCompile(`^Denied (\w+) from (\S+)(?: \(([^)]*)\))? to (\S+)(?: \(([^)]*)\))?, port (\d+): (.*)$`)

// ParseDenial is the reverse of Denial.String.
func ParseDenial(message string) (Denial, bool) {
	m := denialPattern.FindStringSubmatch(message)
	if m == nil {
		return Denial{}, false
	}
	port, err := strconv.ParseUint(m[6], 10, 16)
	return Denial{Protocol: corev1.Protocol(m[1]), From: End{m[2], m[3]}, To: End{m[4], m[5]}, Port: uint16(port), Why: m[7]}, err == nil
}

// PoliciesIn returns the names of the policies in a reason of Rules.Refused.
func PoliciesIn(why string) []string {
	_, names, _ := strings.Cut(why, " policies: ")
	return strings.Split(names, ", ")
}
