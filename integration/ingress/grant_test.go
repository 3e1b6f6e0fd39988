package ingress_test

import (
	"net/netip"
	"testing"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

const notShared = "points to Service other/theirs, which is not shared with this namespace: to share the backend, " +
	"run `kubectl annotate --overwrite -n other service theirs muster.io/share-backends-with=default`"

var detour = object("Service", "detour", "spec: {type: ExternalName, externalName: theirs.other.svc.cluster.local, ports: [{port: 80}]}")

var grantScenes = []scene{
	{name: "a neighbour's backend needs a grant", manifests: []string{
		detour, ingress("a", "", "a.test Prefix / detour", "a.test Prefix /own web"),
		ingress("b", "~auth-url: 'http://theirs.other/check'", "b.test Prefix / web"),
		ingress("c", "~mirror-target: 'http://theirs.other.svc$request_uri'", "c.test Prefix / web"),
		ingress("d", "~default-backend: detour, ~custom-http-errors: '502'", "d.test Prefix / web"),
		ingress("e", "~ssl-passthrough: 'true'", "e.test Prefix / detour"),
		ingress("f", "", "f.test Prefix / web"), ingress("g", "~canary: 'true', ~canary-weight: '100'", "f.test Prefix / detour"),
	}, warnings: []string{
		"a: requests get a 503 because the Service detour " + notShared, "b: requests get a 503 because auth-url " + notShared,
		"c: requests get a 503 because mirror-target " + notShared, notShared, notShared, notShared,
	}, check: func(w *world) {
		for _, url := range []string{"http://a.test/", "http://b.test/", "http://c.test/"} {
			w.gives(url, "503")
		}
		w.gives("http://a.test/own", "web /own")
		w.gives("http://f.test/", "web /")
	}},
	{name: "a private name has the default certificate", manifests: []string{
		ingress("a", "muster.io/certificate: letsencrypt", site, "tls: [{hosts: [a.test], secretName: never}]"),
		ingress("b", "muster.io/certificate: letsencrypt", "b.example.com Prefix / web", "tls: [{hosts: [b.example.com], secretName: later}]"),
	}, warnings: []string{`b: the Secret "later" in spec.tls does not exist`, "b: b.example.com uses an untrusted"}, check: func(w *world) {
		w.gives("http://a.test/", "308 https://a.test/")
	}},
}

// The test's servers are on loopback, which stands for the cluster's CIDR.
func TestProxyStaysWithinTheStoredReach(t *testing.T) {
	w := newWorld(t)
	w.apply([]string{
		object("Service", "far", "spec: {type: ExternalName, externalName: 127.0.0.1}"),
		ingress("a", "", "rules: [{host: a.test}]", "defaultBackend: {service: {name: far, port: {number: ECHOPORT}}}"),
		ingress("b", "~auth-url: 'http://AUTH/check'", "b.test Prefix / web"),
	})
	shards, _ := w.cluster.Translate()
	for host, shard := range shards {
		for d := range shard.Destinations() {
			closed := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
			if d.Auth != nil {
				d.Auth.Reach.Closed = closed
			} else if d.Backend.Address != "" {
				d.Backend.Reach.Closed = closed
			}
		}
		secret, err := shard.Secret(host, "test")
		if err == nil {
			shard, err = ingressconfig.Read(secret)
		}
		if err != nil {
			t.Fatal(err)
		}
		w.rig.Set(host, shard)
	}
	w.gives("http://a.test/", "502")
	w.gives("http://b.test/", "500")
}
