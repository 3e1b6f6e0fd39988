package container

import (
	"fmt"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/model/ports"
	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
)

// ValidateHostPorts checks a container's host ports and adds them to seen, which holds the pod's host ports
// so far. With hostNetwork, every container port is a host port.
func ValidateHostPorts(list []corev1.ContainerPort, hostNetwork bool, seen map[string]bool, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	for i, port := range list {
		if port.HostPort == 0 {
			continue
		}
		p := path.Index(i)
		if !hostNetwork {
			errs = append(errs, validateForwarded(&port, p)...)
		} else if port.HostPort != port.ContainerPort {
			errs = append(errs, field.Invalid(p.Child("containerPort"), port.ContainerPort, "must match `hostPort` when `hostNetwork` is true"))
		}
		key := fmt.Sprintf("%s/%s/%d", port.Protocol, port.HostIP, port.HostPort)
		if seen[key] {
			errs = append(errs, field.Duplicate(p.Child("hostPort"), key))
		}
		seen[key] = true
	}
	return errs
}

// validateForwarded checks a port that the node forwards to the pod. Forwarding a port that the node itself
// uses would make the node unreachable.
func validateForwarded(port *corev1.ContainerPort, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if port.Protocol == corev1.ProtocolSCTP {
		errs = append(errs, field.Forbidden(path.Child("protocol"), supportedfields.NotSupported))
	}
	if owner := ports.Owner(port.Protocol, port.HostPort); owner != "" {
		errs = append(errs, field.Forbidden(path.Child("hostPort"), fmt.Sprintf("port %d/%s is reserved on every node for %s", port.HostPort, port.Protocol, owner)))
	}
	switch ip, err := netip.ParseAddr(port.HostIP); {
	case port.HostIP == "":
	case err != nil || ip.Zone() != "" || ip.Is4In6():
		errs = append(errs, field.Invalid(path.Child("hostIP"), port.HostIP, "must be an IP address; omit it to expose the port on all addresses of the node"))
	case ip == netip.IPv6Loopback():
		errs = append(errs, field.Invalid(path.Child("hostIP"), port.HostIP, "traffic to the IPv6 loopback address cannot be forwarded to a pod; use 127.0.0.1 if pods have IPv4 addresses"))
	}
	return errs
}
