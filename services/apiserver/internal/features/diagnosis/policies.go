package diagnosis

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/model/networkpolicy"
	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/internal/process/instant"
)

const (
	// maxGuardedPods limits the pods whose events are searched for denied connections.
	maxGuardedPods = 1000
)

// policyRules finds the NetworkPolicies that deny traffic which an application needs.
type policyRules struct {
	*scan
	// denials has a sentence about a denied connection of a workload's pods, whether or not that is a problem.
	denials map[ref]string
	// proxies is read on demand.
	proxies *routecheck.Proxies
}

// run reports the connections that nodes have denied.
func (s *policyRules) run() {
	budget := maxGuardedPods
	last := ""
	for item := range s.source.Items(networkPolicies.resource, s.namespace) {
		namespace := item.Summary().Namespace
		if namespace == last {
			continue
		}
		members := s.space(namespace).pods.members
		members = members[:min(len(members), budget)]
		last = namespace
		budget -= len(members)
		s.deniedIn(namespace, members)
	}
}

func (s *policyRules) policiesIn(namespace string) []*networkingv1.NetworkPolicy {
	return slices.Collect(each[networkingv1.NetworkPolicy](s.scan, networkPolicies, namespace))
}

// deniedIn reads the denials in the events of some pods of a namespace.
func (s *policyRules) deniedIn(namespace string, members []member) {
	policies := s.policiesIn(namespace)
	var byAddress map[string]*corev1.Pod
	for _, m := range members {
		for _, e := range prefixed[corev1.Event](s.scan, "events", namespace, m.Summary().Name+".") {
			if e.Reason != networkpolicy.DenialReason || s.past(warning.Time(e), networkpolicy.DenialInterval+grace) {
				continue
			}
			denial := cause.OfEvent(e).Args
			if denial.Connection == nil || !stillApplies(denial.Connection.Policies, warning.Time(e), policies) {
				continue
			}
			if byAddress == nil {
				byAddress = podsByAddress(members)
			}
			// A newer pod has only inherited the address.
			if from := byAddress[denial.Connection.From]; from != nil && !from.CreationTimestamp.After(warning.Time(e)) {
				s.denied(denial, from, byAddress[denial.Connection.To], e)
			}
		}
	}
}

func podsByAddress(members []member) map[string]*corev1.Pod {
	found := map[string]*corev1.Pod{}
	for _, m := range members {
		if pod := as[corev1.Pod](m.Object()); pod != nil && !pod.Spec.HostNetwork && pod.DeletionTimestamp == nil {
			for _, ip := range pod.Status.PodIPs {
				found[ip.IP] = pod
			}
		}
	}
	return found
}

// stillApplies reports whether a namespace's policies are those that denied a connection at a time.
func stillApplies(names []string, at time.Time, policies []*networkingv1.NetworkPolicy) bool {
	return !slices.ContainsFunc(policies, func(p *networkingv1.NetworkPolicy) bool { return modified(p).After(at) }) &&
		slices.ContainsFunc(policies, func(p *networkingv1.NetworkPolicy) bool { return slices.Contains(names, p.Name) })
}

// denied reports a pod's denied connection to DNS or within its namespace. Other denials are usually intended, and are only
// evidence for another problem. to is nil for a destination outside the namespace.
func (s *policyRules) denied(denial finding.Args, from, to *corev1.Pod, e *corev1.Event) {
	connection := denial.Connection
	client := s.workloadOf(from)
	destination := networkpolicy.Describe(connection.To, connection.ToName)
	switch {
	case connection.DNS:
		destination = "the cluster DNS"
	case to != nil:
		destination = "pod " + to.Name
	}
	text := fmt.Sprintf("%s traffic from pod %s to port %d of %s was denied: %s", connection.Protocol, from.Name, connection.Port, destination, advice.Quote(denial.Detail))
	s.denials[client] = text
	if to == nil && !connection.DNS {
		if symptom := s.blamed[pods.of(from)]; symptom != nil {
			symptom.note("denial", text)
		}
		return
	}
	if symptom := s.blamed[pods.of(from)]; symptom != nil && symptom.subject == client {
		symptom.note("denial", text)
		return
	}
	continues := attemptsContinue(e)
	if !continues && s.past(warning.Time(e), networkpolicy.DenialConfirmation+shortGrace) {
		return
	}
	p := policyProblem(from.Namespace, routecheck.PolicyDenies(connection.Policies))
	p.since = e.FirstTimestamp.Time
	p.explanation = text
	p.next = "Allow the traffic in a NetworkPolicy, or stop the pod from attempting it."
	p.tentative = !continues
	s.blame(s.report(p), client)
}

// attemptsContinue tells a client from a single probe or scan. The node repeats an event only while the attempts continue,
// but the count also includes separate probes that are further apart.
func attemptsContinue(e *corev1.Event) bool {
	if e.Count <= 1 {
		return false
	}
	gap := warning.Time(e).Sub(e.FirstTimestamp.Time) / time.Duration(e.Count-1)
	return gap <= networkpolicy.DenialInterval+grace
}

// policyProblem returns the problem that all traffic denied by the same policies shares.
func policyProblem(namespace string, c *routecheck.Cause) *problem {
	subject := ref{networkPolicies, namespace, c.Subject.Name}
	p := problemOf(c, subject, time.Time{}, subject.edit())
	p.id = identify(c.Code, namespace, strings.Join(c.Args.Connection.Policies, ","))
	return p
}

// blocksProxies reports the policies that deny Muster's proxies the connections to a route's backend. For a caller who
// may not read the proxies' labels, that takes the confirmation that requests fail.
func (s *policyRules) blocksProxies(route ref, service *corev1.Service, port corev1.ServicePort, requestsFail bool) *problem {
	policies := s.policiesIn(service.Namespace)
	if len(policies) == 0 {
		return nil
	}
	for _, m := range s.workingPods(service) {
		pod := as[corev1.Pod](m.Object())
		if pod == nil || pod.Spec.HostNetwork {
			continue
		}
		ip, err := netip.ParseAddr(pod.Status.PodIP)
		to := netip.AddrPortFrom(ip, routecheck.TargetPort(pod, port))
		if err != nil || to.Port() == 0 {
			continue
		}
		c, exact := s.knownProxies().Denied(route.route(), policies, pod, to)
		confirmed := exact || requestsFail
		if c == nil || !confirmed {
			continue
		}
		p := policyProblem(service.Namespace, c)
		for _, policy := range policies {
			if policy.Name == p.subject.name && !s.past(policy.CreationTimestamp.Time, shortGrace) {
				return nil // A policy that allows the proxies may follow.
			}
			p.since = instant.Latest(p.since, modified(policy))
		}
		p = s.report(p)
		s.blame(p, s.workloadOf(pod))
		return p
	}
	return nil
}

func (s *policyRules) knownProxies() *routecheck.Proxies {
	if s.proxies != nil {
		return s.proxies
	}
	s.proxies = &routecheck.Proxies{}
	s.proxies.Namespace, _ = get[corev1.Namespace](s.scan, ref{kind: namespaces, name: ingressconfig.Namespace})
	for pod := range each[corev1.Pod](s.scan, pods, ingressconfig.Namespace) {
		if pod.Labels[ingressconfig.ProxyLabel] == ingressconfig.ProxyName && pod.Status.PodIP != "" {
			s.proxies.Pods = []*corev1.Pod{pod}
			break
		}
	}
	return s.proxies
}
