package dns

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/network/dns/networks"
	"github.com/musterhq/muster/internal/model/composemeta"
)

// maxNameSize is the size limit of a name in wire format.
const maxNameSize = 255

// ServiceChanged is Changed for a Service. old is nil for a new Service, and now is nil for a deleted Service.
func (s *Server) ServiceChanged(old, now *corev1.Service) {
	s.networks.Update(old, now)
	s.Changed()
}

// resolveBare answers a name on a Docker network without a search domain, as nginx queries it. It returns nil unless
// the client is a member of that network.
func (s *Server) resolveBare(q *query, client netip.Addr) *packed {
	var buffer [maxNameSize]byte
	name := q.appendHostName(buffer[:0])
	if !s.networks.Has(name) {
		return nil
	}
	return s.resolveForMember(q, s.identify(client), string(name))
}

// resolveSearched is resolveBare for the first name in a pod's search list, NAME.NAMESPACE.svc.DOMAIN. rcode is that of the
// zone's answer, which applies if it has the name and is not about another project.
func (s *Server) resolveSearched(q *query, client netip.Addr, rcode int) *packed {
	var buffer [maxNameSize]byte
	name, inCluster := bytes.CutSuffix(q.appendHostName(buffer[:0]), s.serviceSuffix)
	dot := bytes.LastIndexByte(name, '.')
	if !inCluster || dot < 0 || !s.networks.Has(name[:dot]) {
		return nil
	}
	pod := s.identify(client)
	if pod.Namespace != string(name[dot+1:]) {
		return nil
	}
	host := string(name[:dot])
	if rcode == dns.RcodeNameError || (rcode == dns.RcodeSuccess && s.isShadowed(pod, host)) {
		return s.resolveForMember(q, pod, host)
	}
	return nil
}

// isShadowed reports whether the zone has other Services for a name than those of the pod's project or networks.
func (s *Server) isShadowed(pod networks.Client, name string) bool {
	nearest := s.networks.Nearest(pod, name)
	if len(nearest) == 0 {
		return false
	}
	if _, isService := s.zone.services.Get(pod.Namespace, name); isService {
		return !slices.Contains(nearest, types.NamespacedName{Namespace: pod.Namespace, Name: name})
	}
	return len(s.zone.services.ByIndex(indexAlias, pod.Namespace+"/"+name)) > len(nearest)
}

// appendHostName appends the name of an A or AAAA query, in lower case and without the final dot.
func (q *query) appendHostName(dst []byte) []byte {
	qtype := binary.BigEndian.Uint16(q.raw[q.end:])
	if qtype != dns.TypeA && qtype != dns.TypeAAAA {
		return dst
	}
	for at := 0; q.key[at] != 0; at += 1 + int(q.key[at]) {
		if at > 0 {
			dst = append(dst, '.')
		}
		dst = append(dst, q.key[at+1:at+1+int(q.key[at])]...)
	}
	return dst
}

// resolveForMember never waits. Its answer depends on the client, and is not cached.
func (s *Server) resolveForMember(q *query, pod networks.Client, name string) *packed {
	ids := s.networks.Lookup(pod, name)
	if len(ids) == 0 || s.zone.reserves(name) {
		return nil
	}
	if ids[0].Namespace != pod.Namespace && s.zone.defines(pod.Namespace, name) {
		return nil
	}
	var services []*corev1.Service
	for _, id := range ids {
		if service, ok := s.cfg.Services.Get(id.Namespace, id.Name); ok {
			services = append(services, service)
		}
	}
	asked, err := q.question()
	if err != nil {
		return nil
	}
	reply := authoritative(asked, s.zone.ofServices(asked.inClass(), services))
	if len(reply.Answer) == 0 {
		reply.Ns = []dns.RR{s.zone.soa()}
	}
	p, err := pack(reply, time.Now())
	if err != nil {
		return nil
	}
	p.ours = true
	return p
}

// defines reports whether a Service of the namespace has a name, with or without records.
func (z zone) defines(namespace, name string) bool {
	_, isService := z.services.Get(namespace, name)
	return isService || len(z.services.ByIndex(indexAlias, namespace+"/"+name)) > 0
}

// reserves reports whether a name on a network would hide localhost or a name of the cluster, such as kubernetes.default.
func (z zone) reserves(name string) bool {
	if under(name, "localhost") || under(name+".", z.domain) || strings.HasSuffix(name, ".svc") || strings.HasSuffix(name, ".pod") {
		return true
	}
	labels := strings.Split(name, ".")
	return len(labels) > 1 && z.defines(labels[len(labels)-1], labels[len(labels)-2])
}

// identify returns the pod at an address, or the zero value. EndpointSlices identify the pods of a node whose agent is
// stopped, and this node's pods until a server has responded.
func (s *Server) identify(client netip.Addr) networks.Client {
	if s.cfg.Pod != nil {
		if pod := s.cfg.Pod(client); pod != nil {
			return networks.Client{Namespace: pod.Namespace, Labels: pod.Labels}
		}
	}
	pod := networks.Client{Labels: map[string]string{}}
	for _, slice := range s.cfg.EndpointSlices.ByIndex(indexAddress, client.String()) {
		id := types.NamespacedName{Namespace: slice.Namespace, Name: slice.Labels[discoveryv1.LabelServiceName]}
		service, ok := s.cfg.Services.Get(id.Namespace, id.Name)
		if !ok || len(service.Spec.Selector) == 0 { // Its endpoints can be any addresses.
			continue
		}
		if pod.Namespace != "" && pod.Namespace != id.Namespace {
			return networks.Client{}
		}
		pod.Namespace = id.Namespace
		for _, label := range s.networks.Labels(id) {
			pod.Labels[label] = ""
		}
		if project := service.Spec.Selector[composemeta.ProjectLabel]; project != "" {
			pod.Labels[composemeta.ProjectLabel] = project
		}
	}
	return pod
}
