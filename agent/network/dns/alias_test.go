package dns_test

import (
	"net"
	"testing"

	"github.com/miekg/dns"

	"github.com/musterhq/muster/internal/testing/poll"
)

// aliases has the annotation of each Service in cluster.
var aliases = map[string]string{
	"whoami":  "My_App, my_app,api.example.com,shared,empty,admin.db,db-0.db",
	"db":      "shared,replicas",
	"empty":   "shared,idle",
	"outside": "external_name",
}

// namespaces has the namespaces of the node's pods, by address. Clients that choose no address have the first.
var namespaces = map[string][]string{"127.0.0.1": {"default"}, "127.0.0.2": {"other"}, "127.0.0.5": {"other"}}

func TestAliasWithDotsIsPrivate(t *testing.T) {
	server := serve(t, upstreamServer(t).addr)
	for _, c := range []struct {
		who, client, name string
		want              int
	}{
		{"a pod of the namespace", "127.0.0.1", "api.example.com", dns.RcodeSuccess},
		{"a pod of another namespace, from the cache", "127.0.0.2", "api.example.com", dns.RcodeNameError},
		{"an endpoint of the namespace on another node", "127.0.0.3", "api.example.com", dns.RcodeSuccess},
		{"an unknown client", "127.0.0.4", "api.example.com", dns.RcodeNameError},
		{"a pod that another namespace lists as its endpoint", "127.0.0.5", "api.example.com", dns.RcodeNameError},
		{"a pod of another namespace, without the cache", "127.0.0.2", "admin.db", dns.RcodeNameError},
		{"a pod of the namespace, after another was denied", "127.0.0.1", "admin.db", dns.RcodeSuccess},
		{"a pod of another namespace, for an alias without dots", "127.0.0.2", "my_app", dns.RcodeSuccess},
		{"a pod of another namespace, for a pod's name", "127.0.0.2", "db-0.db", dns.RcodeSuccess},
	} {
		from := &net.UDPAddr{IP: net.ParseIP(c.client)}
		client := dns.Client{Dialer: &net.Dialer{LocalAddr: from}, Timeout: poll.Limit}
		reply, _, err := client.Exchange(new(dns.Msg).SetQuestion(c.name+".default.svc.cluster.local.", dns.TypeA), server)
		if err != nil {
			t.Fatal(err)
		}
		if reply.Rcode != c.want || (len(reply.Answer) > 0) != (c.want == dns.RcodeSuccess) {
			t.Errorf("%s: got %v, want %s", c.who, reply, dns.RcodeToString[c.want])
		}
	}
}

func TestAliases(t *testing.T) {
	server := serve(t, upstreamServer(t).addr)
	const ns, missing = ".default.svc.cluster.local.", "NXDOMAIN"
	for name, want := range map[string]string{
		"my_app" + ns:          "10.96.7.7",
		"MY_APP" + ns:          "10.96.7.7",
		"api.example.com" + ns: "10.96.7.7",
		"admin.db" + ns:        "10.96.7.7",
		"replicas" + ns:        "10.244.1.2, 10.244.2.2",
		"shared" + ns:          "10.244.1.2, 10.244.2.2, 10.96.7.7",
		"external_name" + ns:   "192.0.2.1, www.example.com.",
		"db-0.db" + ns:         "10.244.1.2", // Real names take precedence.
		"empty" + ns:           missing,
		"idle" + ns:            missing,
		"example.com" + ns:     missing,
		// The search list of another namespace:
		"my_app.other.svc.cluster.local.": missing,
		"my_app.svc.cluster.local.":       missing,
		"my_app.cluster.local.":           missing,
	} {
		reply := ask(t, "udp", server, name, dns.TypeA)
		got := data(reply.Answer)
		if reply.Rcode != dns.RcodeSuccess {
			got = dns.RcodeToString[reply.Rcode]
		}
		if got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	// musl would discard the IPv4 address after NXDOMAIN for IPv6.
	if reply := ask(t, "udp", server, "my_app"+ns, dns.TypeAAAA); reply.Rcode != dns.RcodeSuccess || len(reply.Answer) > 0 {
		t.Errorf("AAAA: %v", reply)
	}
}
