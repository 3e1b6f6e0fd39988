package service

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/services/controllermanager/features/loadbalancer"
)

// loadBalancer describes the state of a Service's load balancer, or returns "" for other Service types.
func loadBalancer(s *corev1.Service) string {
	if s.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return ""
	}
	if pending, unmet := routecheck.LoadBalancerPending(s); pending != nil {
		class := ptr.Deref(s.Spec.LoadBalancerClass, loadbalancer.Class)
		mistyped := strings.HasPrefix(class, "muster.io/") && class != loadbalancer.Class && class != loadbalancer.PoolClass
		if mistyped && unmet == nil {
			return fmt.Sprintf("pending: there is no load balancer class %s: recreate the Service with %s, %s or no class", class, loadbalancer.PoolClass, loadbalancer.Class)
		}
		return "pending: " + pending.Args.Detail
	}
	problem := apimeta.FindStatusCondition(s.Status.Conditions, loadbalancer.Served)
	number := len(s.Status.LoadBalancer.Ingress)
	switch {
	case problem == nil && lbpool.Owner(&s.Status) != "":
		return fmt.Sprintf("node %s announces %s", lbpool.Owner(&s.Status), addressList(s))
	case problem != nil && lbpool.FromPool(&s.Status):
		return fmt.Sprintf("has %s, but: %s", addressList(s), problem.Message)
	case problem != nil:
		return fmt.Sprintf("available at %s, but not on all ports: %s", addresses(number), problem.Message)
	}
	return "available at " + addresses(number)
}

// addressList formats the addresses of the Service's load balancer.
func addressList(s *corev1.Service) string { return strings.Join(ingressIPs(s), " and ") }

func ingressIPs(s *corev1.Service) (out []string) {
	for _, in := range s.Status.LoadBalancer.Ingress {
		out = append(out, in.IP)
	}
	return out
}

// sourceRanges returns the Service's source CIDRs, plus the whole IP family for each family that has none.
func sourceRanges(s *corev1.Service) (out []string) {
	out = lbpool.SourceRanges(s)
	if len(out) == 0 {
		return nil
	}
	whole := map[corev1.IPFamily]string{corev1.IPv4Protocol: "0.0.0.0/0", corev1.IPv6Protocol: "::/0"}
	for _, family := range s.Spec.IPFamilies {
		if !slices.ContainsFunc(out, func(r string) bool { return strings.Contains(r, ":") == (family == corev1.IPv6Protocol) }) {
			out = append(out, whole[family])
		}
	}
	return out
}

// loadBalancerUnreachable reports a load balancer that has no address, or whose address no node announces.
func (f *Facts) loadBalancerUnreachable(e *Explanation) string {
	const inside = "not reachable from outside the cluster: "
	s := f.Service
	pending, _ := routecheck.LoadBalancerPending(s)
	switch {
	case s.Spec.Type != corev1.ServiceTypeLoadBalancer:
		return ""
	case pending != nil:
		e.AddCause(pending)
		return inside + "load balancer " + e.LoadBalancer
	case lbpool.FromPool(&s.Status) && lbpool.Owner(&s.Status) == "":
		return inside + "load balancer " + e.LoadBalancer
	}
	if event := f.warned(finding.AddressOutsideNetwork); event != nil && event.Source.Host == lbpool.Owner(&s.Status) {
		return inside + uncapital(event.Message)
	}
	return ""
}

// loadBalancerDegraded reports why a load balancer serves only some clients.
func (f *Facts) loadBalancerDegraded(e *Explanation) string {
	if e.LoadBalancer != "" && apimeta.FindStatusCondition(f.Service.Status.Conditions, loadbalancer.Served) != nil {
		return "load balancer " + e.LoadBalancer
	}
	if event := f.warned(finding.AddressConflict); event != nil {
		return "unless this was fixed after the AddressConflict event, " + uncapital(event.Message)
	}
	return ""
}

// warned returns the latest event with the fault about an address that the Service still has, or nil. Nodes
// report what they find on their network only through events.
func (f *Facts) warned(fault finding.Fault) (last *corev1.Event) {
	for _, event := range f.Events {
		args := cause.OfEvent(event).Args
		if args.Fault != fault || !slices.Contains(ingressIPs(f.Service), args.Host) {
			continue
		}
		if last == nil || !event.LastTimestamp.Before(&last.LastTimestamp) {
			last = event
		}
	}
	return last
}

func uncapital(sentence string) string {
	if sentence == "" {
		return ""
	}
	return strings.ToLower(sentence[:1]) + sentence[1:]
}

func addresses(number int) string {
	if number == 1 {
		return "1 address"
	}
	return fmt.Sprintf("%d addresses", number)
}
