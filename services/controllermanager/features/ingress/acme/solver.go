package acme

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// challengePort is the only port on which issuers validate HTTP-01 challenges (RFC 8555, section 8.3).
const challengePort = 80

// errPending is an obstacle that usually clears without intervention.
type errPending string

func (e errPending) Error() string { return string(e) }

// solvers maps each frontend of a certificate to the frontend that serves its challenges. An error says why
// the certificate cannot be ordered. DNS-01 challenges need no frontend.
func (o *observer) solvers(c *certificate) (solvers map[string]string, err error) {
	if c.issuer.Trusts(c.key.Namespace) {
		return nil, nil // Otherwise any namespace could block a renewal by creating an Ingress.
	}
	solvers = map[string]string{}
	for _, host := range c.want.Hosts {
		for _, frontend := range c.requested.Frontends[host] {
			if c.issuer.DNS == nil && solvers[frontend] == "" {
				if solvers[frontend], err = o.solverFor(c.key.Namespace, frontend); err != nil {
					return nil, err
				}
			}
			// Only an HTTP-01 challenge on a Gateway's own address proves that the host is routed to the Gateway.
			proven := c.issuer.DNS == nil && solvers[frontend] != ingressconfig.IngressFrontend
			if owner := o.Owner(host); !proven && owner != "" && owner != c.key.Namespace {
				return nil, fmt.Errorf("host %s belongs to the Ingresses of namespace %s, and only they can get a certificate for it: remove the host", host, owner)
			}
		}
	}
	return solvers, nil
}

func (o *observer) solverFor(namespace, frontend string) (string, error) {
	status := o.frontends.Status(frontend)
	switch {
	case len(status.Addresses) == 0:
		return "", errPending("waiting for an address: " + status.Message)
	case !status.Ready:
		return "", errPending("waiting for a proxy in namespace " + ingressconfig.Namespace + " to become ready")
	}
	return solver(frontend, status.Addresses, o.prober.services.List(), func(other string) bool {
		return other == ingressconfig.IngressFrontend || o.Requesters.hasFrontend(namespace, other)
	})
}

// solver returns the frontend that receives port 80 at a frontend's addresses. That is the frontend itself,
// which opens the port for challenges, unless another Service has the port: on node addresses, all Services
// share one set of ports. Anyone who can respond on that port can get a certificate for every name that
// resolves to it. Another frontend is therefore used only if may reports that the namespace can already serve
// on it.
func solver(frontend string, addresses []corev1.LoadBalancerIngress, services []*corev1.Service, may func(frontend string) bool) (string, error) {
	var other *corev1.Service
	for _, s := range services {
		switch {
		case !hasChallengePort(s, addresses):
		case s.Namespace == ingressconfig.Namespace && s.Name == frontend:
			return frontend, nil
		default:
			other = s
		}
	}
	switch {
	case other == nil:
		return frontend, nil
	case other.Namespace == ingressconfig.Namespace && may(other.Name):
		return other.Name, nil
	}
	return "", fmt.Errorf("issuers validate hosts on port 80, which at this address belongs to %s: free that port, or use an address from a load balancer pool", ingressconfig.Holder(other))
}

// hasChallengePort reports whether a Service has port 80 at one of the addresses.
func hasChallengePort(s *corev1.Service, addresses []corev1.LoadBalancerIngress) bool {
	if !slices.ContainsFunc(s.Spec.Ports, isChallengePort) {
		return false
	}
	return slices.ContainsFunc(s.Status.LoadBalancer.Ingress, func(in corev1.LoadBalancerIngress) bool {
		there := slices.ContainsFunc(addresses, func(a corev1.LoadBalancerIngress) bool { return a.IP == in.IP && a.Hostname == in.Hostname })
		// Not every load balancer lists the ports that it assigned.
		return there && (len(in.Ports) == 0 || slices.ContainsFunc(in.Ports, func(p corev1.PortStatus) bool {
			return p.Port == challengePort && p.Protocol != corev1.ProtocolUDP && p.Error == nil
		}))
	})
}

func isChallengePort(p corev1.ServicePort) bool {
	return p.Port == challengePort && cmp.Or(p.Protocol, corev1.ProtocolTCP) == corev1.ProtocolTCP
}
