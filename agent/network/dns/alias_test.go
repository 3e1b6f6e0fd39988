package dns_test

import (
	"testing"

	"github.com/miekg/dns"
)

// aliases has the annotation of each Service in cluster.
var aliases = map[string]string{
	"whoami":  "My_App, my_app,api.example.com,shared,empty,admin.db,db-0.db",
	"db":      "shared,replicas",
	"empty":   "shared,idle",
	"outside": "external_name",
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
