package dns_test

import (
	"log/slog"
	"net"
	"net/netip"
	"testing"

	"github.com/miekg/dns"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	agentdns "github.com/musterhq/muster/agent/network/dns"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/testing/loopaddr"
	"github.com/musterhq/muster/internal/testing/poll"
)

const edgeLabel = dockercompat.NetworkLabelPrefix + "edge"

// The clients of serveNetworks.
const (
	member       = "127.0.1.1"
	neighbour    = "127.0.1.2" // in the member's namespace, but not on the network
	unshared     = "127.0.1.3" // on a private network with the same name
	remoteMember = "127.0.1.4" // known only as an endpoint
	stranger     = "127.0.1.5"
	inWiki       = "127.0.1.6" // These projects share the namespace stacks.
	inPhotos     = "127.0.1.7"
	inAdmin      = "127.0.1.8" // on the network of photos
	remotePhotos = "127.0.1.9" // known only as an endpoint
)

func onEdge(namespace, name, ip string, network dockercompat.Network) *corev1.Service {
	network.Name = "edge"
	network.Label = edgeLabel
	network.Names = append(network.Names, name)
	s := service(name, corev1.ServiceSpec{ClusterIP: ip, Selector: map[string]string{"app": name}})
	s.Namespace = namespace
	s.Annotations[dockercompat.Networks] = dockercompat.EncodeNetworks([]dockercompat.Network{network})
	return s
}

// ofProject returns the Service of the service db in a project of the namespace stacks.
func ofProject(project, name, ip string) *corev1.Service {
	labels := map[string]string{composemeta.ProjectLabel: project}
	s := service(name, corev1.ServiceSpec{ClusterIP: ip, Selector: labels})
	s.Namespace = "stacks"
	s.Labels = labels
	network := dockercompat.Network{Name: project, Label: dockercompat.NetworkLabelPrefix + project, Names: []string{"db", "database"}}
	s.Annotations[dockercompat.Networks] = dockercompat.EncodeNetworks([]dockercompat.Network{network})
	s.Annotations[dockercompat.DNSAliases] = "db,database,linked"
	return s
}

func podOfProject(project, network string) *corev1.Pod {
	labels := map[string]string{composemeta.ProjectLabel: project, dockercompat.NetworkLabelPrefix + network: "true"}
	return &corev1.Pod{Namespace: "stacks", Labels: labels}
}

func serveNetworks(t *testing.T) string {
	t.Helper()
	names := []string{"Blog_1", "www.example.com", "empty", "whoami.default", "whoami.default.svc", "whoami.default.svc.cluster.local"}
	services, endpoints := cluster()
	services.objects = append(services.objects,
		onEdge("default", "web", "10.96.1.1", dockercompat.Network{Shared: true, Links: map[string]string{"site": "blog_1"}}),
		onEdge("blog", "web", "10.96.1.2", dockercompat.Network{Shared: true, Names: names}),
		onEdge("private", "secret", "10.96.1.3", dockercompat.Network{}),
		ofProject("wiki", "db", "10.96.2.1"),
		ofProject("photos", "photos--db", "10.96.2.2"))
	remote := endpointSlice("photos--db", pod(remotePhotos, "", false))
	remote.Namespace = "stacks"
	endpoints.objects = append(endpoints.objects, remote)
	endpoints.objects = append(endpoints.objects, endpointSlice("web", pod(remoteMember, "", false)))
	labels := map[string]string{edgeLabel: "true"}
	pods := map[string]*corev1.Pod{
		member:    {ObjectMeta: metav1.ObjectMeta{Namespace: "default", Labels: labels}},
		neighbour: {ObjectMeta: metav1.ObjectMeta{Namespace: "default"}},
		unshared:  {ObjectMeta: metav1.ObjectMeta{Namespace: "private", Labels: labels}},
		inWiki:    podOfProject("wiki", "wiki"),
		inPhotos:  podOfProject("photos", "photos"),
		inAdmin:   podOfProject("admin", "photos"),
	}
	at := loopaddr.New()
	server, err := agentdns.New(agentdns.Config{
		Address: at, Port: port, Services: services, EndpointSlices: endpoints,
		Pod:       func(client netip.Addr) *corev1.Pod { return pods[client.String()] },
		Upstreams: []netip.AddrPort{upstreamServer(t).addr},
		Logger:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range services.objects {
		server.ServiceChanged(nil, s)
	}
	run(t, server.Run)
	<-server.Ready()
	return netip.AddrPortFrom(at, port).String()
}

func askFrom(t *testing.T, from, server, name string, qtype uint16) string {
	t.Helper()
	client := dns.Client{Dialer: &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(from)}}, Timeout: poll.Limit}
	reply, _, err := client.Exchange(new(dns.Msg).SetQuestion(name, qtype), server)
	if err != nil {
		t.Fatal(err)
	}
	if reply.Rcode != dns.RcodeSuccess {
		return dns.RcodeToString[reply.Rcode]
	}
	return data(reply.Answer)
}

func TestNamesOnNetworks(t *testing.T) {
	server := serveNetworks(t)
	const search, own, blog, public, missing = ".default.svc.cluster.local.", "10.96.1.1", "10.96.1.2", "192.0.2.1", "NXDOMAIN"
	for _, c := range []struct{ client, name, want string }{
		{member, "blog_1" + search, blog},
		{member, "BLOG_1.", blog},
		{member, "blog_1.edge" + search, blog},
		{member, "site" + search, blog},
		{remoteMember, "blog_1" + search, blog},
		{neighbour, "blog_1" + search, missing},
		{stranger, "blog_1" + search, missing},
		{unshared, "blog_1.private.svc.cluster.local.", missing},
		{unshared, "secret.edge.", "10.96.1.3"},
		{member, "secret" + search, missing},
		{member, "blog_1.private.svc.cluster.local.", missing},
		// The cache of a public name is not shared with members.
		{stranger, "www.example.com.", public},
		{member, "www.example.com.", blog},
		{neighbour, "www.example.com.", public},
		{unshared, "www.example.com.", public},
		// The names of the namespace and of the cluster take precedence.
		{member, "web.", own},
		{member, "web.edge" + search, own},
		{member, "empty" + search, missing},
		{member, "whoami" + search, "10.96.7.7"},
		{member, "whoami.default" + search, missing},
		{member, "whoami.default.svc" + search, missing},
		{member, "whoami.default.svc.cluster.local" + search, missing},
	} {
		if got := askFrom(t, c.client, server, c.name, dns.TypeA); got != c.want {
			t.Errorf("%s from %s: got %q, want %q", c.name, c.client, got, c.want)
		}
	}
	// musl and nginx would discard the IPv4 address after NXDOMAIN for IPv6.
	for _, name := range []string{"blog_1.", "blog_1" + search} {
		if got := askFrom(t, member, server, name, dns.TypeAAAA); got != "" {
			t.Errorf("AAAA of %s: got %q, want no records", name, got)
		}
	}
}

func TestProjectsOfOneNamespaceResolveTheirOwnNames(t *testing.T) {
	server := serveNetworks(t)
	const search, wiki, photos = ".stacks.svc.cluster.local.", "10.96.2.1", "10.96.2.2"
	for _, c := range []struct{ client, name, want string }{
		{inWiki, "db" + search, wiki},
		{inPhotos, "db" + search, photos},
		{inWiki, "db.", wiki},
		{inPhotos, "db.", photos},
		{inWiki, "database" + search, wiki},
		{inPhotos, "database" + search, photos},
		{inWiki, "linked" + search, wiki},
		{remotePhotos, "linked" + search, photos},
		{inAdmin, "db" + search, photos},
		{inWiki, "photos--db" + search, photos},
		{stranger, "db" + search, wiki},
	} {
		if got := askFrom(t, c.client, server, c.name, dns.TypeA); got != c.want {
			t.Errorf("%s from %s: got %q, want %q", c.name, c.client, got, c.want)
		}
	}
}
