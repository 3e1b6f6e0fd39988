package dns_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
	agentdns "github.com/musterhq/muster/agent/network/dns"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/testing/loopaddr"
	"github.com/musterhq/muster/internal/testing/poll"
	"go.uber.org/goleak"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestMain(m *testing.M) {
	if order := os.Getenv(asker); order != "" {
		if err := askMany(order); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		return
	}
	goleak.VerifyTestMain(m)
}

// view is an informer that holds what it was made with.
type view[T metav1.Object] struct {
	objects []T
	indexes map[string]func(T) []string
}

func (v *view[T]) AddIndex(name string, values func(T) []string) {
	if v.indexes == nil {
		v.indexes = map[string]func(T) []string{}
	}
	v.indexes[name] = values
}

func (v *view[T]) Get(namespace, name string) (T, bool) {
	for _, o := range v.objects {
		if o.GetNamespace() == namespace && o.GetName() == name {
			return o, true
		}
	}
	var none T
	return none, false
}

func (v *view[T]) ByIndex(index, value string) []T {
	var out []T
	for _, o := range v.objects {
		if slices.Contains(v.indexes[index](o), value) {
			out = append(out, o)
		}
	}
	return out
}

func service(name string, spec corev1.ServiceSpec) *corev1.Service {
	annotations := map[string]string{dockercompat.DNSAliases: aliases[name]}
	return &corev1.Service{Namespace: "default", Name: name, Annotations: annotations, Spec: spec}
}

func endpointSlice(service string, endpoints ...discoveryv1.Endpoint) *discoveryv1.EndpointSlice {
	return &discoveryv1.EndpointSlice{
		Namespace: "default", Name: service + "-1", Labels: map[string]string{discoveryv1.LabelServiceName: service},
		AddressType: discoveryv1.AddressTypeIPv4,
		Ports:       []discoveryv1.EndpointPort{{Name: new("http"), Port: new(int32(8000)), Protocol: new(corev1.ProtocolTCP)}},
		Endpoints:   endpoints,
	}
}

func pod(ip, hostname string, ready bool) discoveryv1.Endpoint {
	e := discoveryv1.Endpoint{Addresses: []string{ip}, Conditions: discoveryv1.EndpointConditions{Ready: &ready}}
	if hostname != "" {
		e.Hostname = &hostname
	}
	return e
}

var http = []corev1.ServicePort{{Name: "http", Port: 80, Protocol: corev1.ProtocolTCP}}

func cluster() (*view[*corev1.Service], *view[*discoveryv1.EndpointSlice]) {
	services := &view[*corev1.Service]{objects: []*corev1.Service{
		service("whoami", corev1.ServiceSpec{ClusterIP: "10.96.7.7", Ports: http}),
		service("both", corev1.ServiceSpec{ClusterIP: "10.96.7.8", ClusterIPs: []string{"10.96.7.8", "fd00:10:96::8"}, Ports: http}),
		service("db", corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Ports: http}),
		service("eager", corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Ports: http, PublishNotReadyAddresses: true}),
		service("zeros", corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone}),
		service("empty", corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Ports: http}),
		service("outside", corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName, ExternalName: "www.example.com"}),
		service("outdoors", corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone}),
		service("address", corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName, ExternalName: "192.0.2.1"}),
		service("moving", corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Ports: http}),
		service("nowhere", corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName, ExternalName: "missing.example.com"}),
		service("gone", corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName, ExternalName: "missing.default.svc.cluster.local"}),
		service("loop", corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName, ExternalName: "loop.default.svc.cluster.local"}),
		service("alias", corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName, ExternalName: "whoami.default.svc.cluster.local"}),
	}}
	many := make([]discoveryv1.Endpoint, 0, 100)
	for i := range 100 {
		many = append(many, pod(fmt.Sprintf("10.244.9.%d", i+1), "", true))
	}
	services.objects = append(services.objects, service("many", corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Ports: http}))
	endpoints := &view[*discoveryv1.EndpointSlice]{objects: []*discoveryv1.EndpointSlice{
		endpointSlice("whoami", pod("10.244.1.9", "", true)),
		endpointSlice("db", pod("10.244.1.2", "db-0", true), pod("10.244.2.2", "", true), pod("10.244.2.3", "db-2", false)),
		endpointSlice("eager", pod("10.244.2.3", "db-2", false)),
		endpointSlice("zeros", pod("2001:DB8:0::", "", true)),
		endpointSlice("eager", pod("10.244.3.2", "", true)),
		endpointSlice("remote", pod("127.0.0.3", "", true), pod("127.0.0.5", "", true)),
		endpointSlice("many", many...),
		endpointSlice("moving", pod("10.244.3.1", "", true), pod("10.244.3.2", "twin", true)), // On its way
		endpointSlice("moving", pod("10.244.3.1", "", true), pod("10.244.3.3", "twin", true)), // to another slice.
	}}
	six := endpointSlice("outdoors", pod("2001:db8::7", "", true))
	six.AddressType = discoveryv1.AddressTypeIPv6
	endpoints.objects = append(endpoints.objects, six, endpointSlice("outdoors", pod("192.0.2.7", "", true)))
	agentdns.AddIndexes(services, endpoints)
	return services, endpoints
}

// run runs f until the test ends.
func run(t testing.TB, f func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

const port = loopaddr.Port

// serve starts a server with these upstreams and returns its address.
func serve(t *testing.T, upstreams ...netip.AddrPort) string {
	t.Helper()
	return serveAt(t, loopaddr.New(), upstreams...)
}

func serveAt(t *testing.T, at netip.Addr, upstreams ...netip.AddrPort) string {
	t.Helper()
	services, endpoints := cluster()
	s, err := agentdns.New(agentdns.Config{Address: at, Port: port, Services: services, EndpointSlices: endpoints,
		Namespaces:  func(client netip.Addr) []string { return namespaces[client.String()] },
		ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12"), ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"),
		Second:    []netip.Prefix{netip.MustParsePrefix("fd00:10:96::/112"), netip.MustParsePrefix("fd00:10:244::/56")},
		Upstreams: append([]netip.AddrPort{}, upstreams...), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	run(t, s.Run)
	<-s.Ready()
	return netip.AddrPortFrom(at, port).String()
}

func ask(t *testing.T, network, server, name string, qtype uint16) *dns.Msg {
	t.Helper()
	query := new(dns.Msg)
	query.SetQuestion(name, qtype)
	client := dns.Client{Net: network, Timeout: poll.Limit}
	reply, _, err := client.Exchange(query, server)
	if err != nil {
		t.Fatalf("%s %s: %v", name, dns.TypeToString[qtype], err)
	}
	return reply
}

// data is an answer section in short, sorted.
func data(records []dns.RR) string {
	var out []string
	for _, rr := range records {
		out = append(out, strings.TrimPrefix(rr.String(), rr.Header().String()))
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

// reverse is the name under which an address is looked up.
func reverse(address string) string {
	name, err := dns.ReverseAddr(address)
	if err != nil {
		panic(err)
	}
	return name
}

// Where IPv6 is the first family, the cluster's DNS has such an address.
func TestServesByIPv6(t *testing.T) {
	server := serveAt(t, netip.IPv6Loopback())
	for _, network := range []string{"udp", "tcp"} {
		if got := data(ask(t, network, server, "both.default.svc.cluster.local.", dns.TypeAAAA).Answer); got != "fd00:10:96::8" {
			t.Errorf("by %s: %q", network, got)
		}
	}
	if got := data(ask(t, "udp", server, "ns.dns.cluster.local.", dns.TypeAAAA).Answer); got != "::1" {
		t.Errorf("the name server is at %q", got)
	}
}

func TestClusterNames(t *testing.T) {
	upstream := upstreamServer(t)
	server := serve(t, upstream.addr)
	const ns = ".default.svc.cluster.local."
	self, _, _ := strings.Cut(server, ":")
	for _, test := range []struct {
		name  string
		qtype uint16
		rcode int
		want  string
	}{
		{"whoami" + ns, dns.TypeA, dns.RcodeSuccess, "10.96.7.7"},
		{"WhoAmI.Default.SVC.cluster.local.", dns.TypeA, dns.RcodeSuccess, "10.96.7.7"},
		{"whoami" + ns, dns.TypeAAAA, dns.RcodeSuccess, ""},
		{"both" + ns, dns.TypeA, dns.RcodeSuccess, "10.96.7.8"},
		{"both" + ns, dns.TypeAAAA, dns.RcodeSuccess, "fd00:10:96::8"},
		{"_http._tcp.both" + ns, dns.TypeSRV, dns.RcodeSuccess, "0 100 80 both" + ns},
		{reverse("fd00:10:96::8"), dns.TypePTR, dns.RcodeSuccess, "both" + ns},
		{reverse("fd00:10:244::8"), dns.TypePTR, dns.RcodeNameError, ""},
		{"fd00-10-244--8.default.pod.cluster.local.", dns.TypeAAAA, dns.RcodeSuccess, "fd00:10:244::8"},
		{"_http._tcp.whoami" + ns, dns.TypeSRV, dns.RcodeSuccess, "0 100 80 whoami" + ns},
		{"_http._udp.whoami" + ns, dns.TypeSRV, dns.RcodeNameError, ""},
		{"_tcp.whoami" + ns, dns.TypeA, dns.RcodeSuccess, ""},
		{"db" + ns, dns.TypeA, dns.RcodeSuccess, "10.244.1.2, 10.244.2.2"},
		{"db" + ns, dns.TypeAAAA, dns.RcodeSuccess, ""},
		{"db-0.db" + ns, dns.TypeA, dns.RcodeSuccess, "10.244.1.2"},
		{"10-244-2-2.db" + ns, dns.TypeA, dns.RcodeSuccess, "10.244.2.2"},
		{"db-2.db" + ns, dns.TypeA, dns.RcodeNameError, ""},
		{"db-2.eager" + ns, dns.TypeA, dns.RcodeSuccess, "10.244.2.3"},
		{"_http._tcp.db" + ns, dns.TypeSRV, dns.RcodeSuccess, "0 100 8000 10-244-2-2.db" + ns + ", 0 100 8000 db-0.db" + ns},
		{"db-0.db" + ns, dns.TypeSRV, dns.RcodeSuccess, "0 100 8000 db-0.db" + ns},
		{"empty" + ns, dns.TypeSRV, dns.RcodeNameError, ""},
		{"_http._tcp.empty" + ns, dns.TypeSRV, dns.RcodeNameError, ""},
		// Its endpoints are kept by hand, and only they say what ports there are.
		{"outdoors" + ns, dns.TypeA, dns.RcodeSuccess, "192.0.2.7"},
		{"outdoors" + ns, dns.TypeAAAA, dns.RcodeSuccess, "2001:db8::7"},
		{"2001-db8--7.outdoors" + ns, dns.TypeAAAA, dns.RcodeSuccess, "2001:db8::7"},
		{"_tcp.outdoors" + ns, dns.TypeA, dns.RcodeSuccess, ""},
		{"_http._tcp.outdoors" + ns, dns.TypeSRV, dns.RcodeSuccess, "0 100 8000 192-0-2-7.outdoors" + ns + ", 0 100 8000 2001-db8--7.outdoors" + ns},
		{"address" + ns, dns.TypeA, dns.RcodeNameError, ""},
		{"_http._tcp.moving" + ns, dns.TypeSRV, dns.RcodeSuccess, "0 100 8000 10-244-3-1.moving" + ns + ", 0 100 8000 twin.moving" + ns},
		{"twin.moving" + ns, dns.TypeA, dns.RcodeSuccess, "10.244.3.2, 10.244.3.3"},
		{"empty" + ns, dns.TypeA, dns.RcodeNameError, ""},
		{"missing" + ns, dns.TypeA, dns.RcodeNameError, ""},
		{"default.svc.cluster.local.", dns.TypeA, dns.RcodeSuccess, ""},
		{"other.svc.cluster.local.", dns.TypeA, dns.RcodeNameError, ""},
		{"outside" + ns, dns.TypeA, dns.RcodeSuccess, "192.0.2.1, www.example.com."},
		{"outside" + ns, dns.TypeCNAME, dns.RcodeSuccess, "www.example.com."},
		{"alias" + ns, dns.TypeA, dns.RcodeSuccess, "10.96.7.7, whoami.default.svc.cluster.local."},
		{"nowhere" + ns, dns.TypeA, dns.RcodeNameError, "missing.example.com."},
		{"gone" + ns, dns.TypeA, dns.RcodeNameError, "missing" + ns},
		{"ns.dns.cluster.local.", dns.TypeA, dns.RcodeSuccess, self},
		{"10-244-1-2.default.pod.cluster.local.", dns.TypeA, dns.RcodeSuccess, "10.244.1.2"},
		{"nonsense.default.pod.cluster.local.", dns.TypeA, dns.RcodeNameError, ""},
		{"7.7.96.10.in-addr.arpa.", dns.TypePTR, dns.RcodeSuccess, "whoami.default.svc.cluster.local."},
		{"2.1.244.10.in-addr.arpa.", dns.TypePTR, dns.RcodeSuccess, "db-0.db.default.svc.cluster.local."},
		{reverse("10.244.2.2"), dns.TypePTR, dns.RcodeSuccess, "10-244-2-2.db" + ns},
		{reverse("10.244.1.9"), dns.TypePTR, dns.RcodeSuccess, "10-244-1-9.whoami" + ns},
		{reverse("10.244.2.3"), dns.TypePTR, dns.RcodeSuccess, "db-2.eager" + ns}, // not ready in db
		{reverse("10.244.3.1"), dns.TypePTR, dns.RcodeSuccess, "10-244-3-1.moving" + ns},
		{reverse("192.0.2.7"), dns.TypePTR, dns.RcodeSuccess, "192-0-2-7.outdoors" + ns},
		{reverse("2001:db8::"), dns.TypePTR, dns.RcodeSuccess, "2001-db8--0.zeros" + ns},
		{"2001-db8--0.zeros" + ns, dns.TypeAAAA, dns.RcodeSuccess, "2001:db8::"},
		{reverse("10.244.1.10"), dns.TypePTR, dns.RcodeNameError, ""},
		{"8.8.96.10.in-addr.arpa.", dns.TypePTR, dns.RcodeNameError, ""},
		{"www.example.com" + ns, dns.TypeA, dns.RcodeNameError, ""},
		{"dns-version.cluster.local.", dns.TypeTXT, dns.RcodeSuccess, `"1.1.0"`},
	} {
		for _, network := range []string{"udp", "tcp"} {
			reply := ask(t, network, server, test.name, test.qtype)
			if reply.Rcode != test.rcode || data(reply.Answer) != test.want {
				t.Errorf("%s %s by %s: %s %q, want %s %q", test.name, dns.TypeToString[test.qtype], network,
					dns.RcodeToString[reply.Rcode], data(reply.Answer), dns.RcodeToString[test.rcode], test.want)
			}
			if test.want == "" && (len(reply.Ns) != 1 || reply.Ns[0].Header().Rrtype != dns.TypeSOA) {
				t.Errorf("%s: no SOA record with an empty answer", test.name)
			}
		}
	}
	for _, asked := range upstream.names() {
		if !strings.HasSuffix(asked, ".example.com.") {
			t.Errorf("the question for %s left the cluster", asked)
		}
	}
}

// Resolvers return the first name, and programs such as Kerberos expect the hostname.
func TestReverseLookupBeginsWithTheHostname(t *testing.T) {
	answer := ask(t, "udp", serve(t), reverse("10.244.3.2"), dns.TypePTR).Answer
	if len(answer) != 2 || data(answer[:1]) != "twin.moving.default.svc.cluster.local." {
		t.Errorf("got %v", answer)
	}
}

// Before Services are known, clients must retry instead of concluding that a name does not exist.
func TestNamesBeforeServicesAreKnown(t *testing.T) {
	services, endpoints := cluster()
	at := loopaddr.Free()
	s, err := agentdns.New(agentdns.Config{Address: at.Addr(), Port: port, Services: services, EndpointSlices: endpoints,
		Known: func() bool { return false }, Upstreams: []netip.AddrPort{upstreamServer(t).addr}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	run(t, s.Run)
	<-s.Ready()
	for name, want := range map[string]int{"missing.default.svc.cluster.local.": dns.RcodeServerFailure, "www.example.com.": dns.RcodeSuccess} {
		if got := ask(t, "udp", at.String(), name, dns.TypeA).Rcode; got != want {
			t.Errorf("%s: %s, want %s", name, dns.RcodeToString[got], dns.RcodeToString[want])
		}
	}
}

func TestOutsideMachineKeepsItsName(t *testing.T) {
	upstream := upstreamServer(t)
	const name = "8.2.0.192.in-addr.arpa."
	ask(t, "udp", serve(t, upstream.addr), name, dns.TypePTR)
	if asked := upstream.names(); !slices.Equal(asked, []string{name}) {
		t.Errorf("the upstream server was asked for %q, want %s", asked, name)
	}
}

// TestUnresolvableCNAMEs wants an error that clients try again after, not that
// the name has no address.
func TestUnresolvableCNAMEs(t *testing.T) {
	server := serve(t, loopaddr.Free()) // The upstream is away.
	for _, name := range []string{"outside", "loop"} {
		if reply := ask(t, "udp", server, name+".default.svc.cluster.local.", dns.TypeA); reply.Rcode != dns.RcodeServerFailure {
			t.Errorf("%s: %s %s", name, dns.RcodeToString[reply.Rcode], data(reply.Answer))
		}
	}
}

func TestUnknownEDNSVersion(t *testing.T) {
	query := new(dns.Msg).SetQuestion("whoami.default.svc.cluster.local.", dns.TypeA)
	query.SetEdns0(1232, false)
	query.IsEdns0().SetVersion(1)
	reply, err := dns.Exchange(query, serve(t))
	if err != nil || reply.Rcode != dns.RcodeBadVers {
		t.Errorf("got %v, %v; want BADVERS", reply, err)
	}
}

func TestLargeAnswers(t *testing.T) {
	server := serve(t)
	const name = "many.default.svc.cluster.local."
	if reply := ask(t, "udp", server, name, dns.TypeA); !reply.Truncated || len(reply.Answer) == 0 {
		t.Errorf("100 addresses by UDP: truncated %v, %d answers", reply.Truncated, len(reply.Answer))
	}
	if reply := ask(t, "tcp", server, name, dns.TypeA); reply.Truncated || len(reply.Answer) != 100 {
		t.Errorf("100 addresses by TCP: truncated %v, %d answers", reply.Truncated, len(reply.Answer))
	}
	first := map[string]bool{}
	for range 20 {
		first[data(ask(t, "tcp", server, name, dns.TypeA).Answer[:1])] = true
	}
	if len(first) < 3 {
		t.Errorf("clients always get the same first address: %v", first)
	}
}
