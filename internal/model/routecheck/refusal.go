package routecheck

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/model/finding"
)

// RefusalCause is why a pod refuses connections to a port.
type RefusalCause int

// The causes of a refusal.
const (
	// NoListener means that the pod has no listening TCP socket at all.
	NoListener RefusalCause = iota
	// OtherPort means that the pod listens only on other ports.
	OtherPort
	// OtherAddress means that the pod listens on the port, but not on its IP address.
	OtherAddress
)

// Refusal explains why a pod refuses connections to a port. The texts are clauses in lower case.
type Refusal struct {
	Cause           RefusalCause
	Finding, Remedy string
}

// ExplainRefusal compares a refused port with the pod's listening sockets, as agentv1.Refusal has them.
func ExplainRefusal(port uint16, listeners []string) Refusal {
	var samePort, others []string
	for _, text := range listeners {
		at, err := netip.ParseAddrPort(text)
		switch {
		case err != nil:
		case at.Port() == port:
			samePort = append(samePort, at.String())
		case at.Addr().IsUnspecified():
			others = append(others, fmt.Sprint("port ", at.Port()))
		default:
			others = append(others, at.String())
		}
	}
	switch {
	case len(samePort) > 0:
		return Refusal{OtherAddress, "the application listens only on " + join(samePort) + ", not on the pod's IP address",
			"configure the application to listen on all addresses (0.0.0.0 or ::)"}
	case len(others) > 0:
		return Refusal{OtherPort, fmt.Sprintf("the application listens on %s, but not on port %d", join(others), port),
			"correct the Service's targetPort, or the port that the application listens on"}
	}
	return Refusal{NoListener, "no process in the pod listens on a TCP port",
		"check the container's command and logs, and add a readiness probe if the application starts slowly"}
}

// Refused describes a pod that refuses connections to its port target, to which a Service forwards a port. workload is
// the name by which the user knows the pod.
func (r Refusal) Refused(service string, port int32, target uint16, pod, workload string) *Cause {
	c := &Cause{
		Code:  finding.NotListening,
		Title: workload + " does not accept connections",
		Explanation: fmt.Sprintf("Service %s forwards port %d to port %d, where pod %s refuses connections: %s.",
			service, port, target, pod, r.Finding),
		NextStep: sentence(r.Remedy),
	}
	if r.Cause == OtherPort {
		c.Code = finding.WrongPort
		c.Subject = serviceNamed(service)
		c.Title = "Service " + service + " targets a port on which nothing listens"
	}
	return c
}

func join(texts []string) string {
	slices.Sort(texts)
	return strings.Join(slices.Compact(texts), " and ")
}
