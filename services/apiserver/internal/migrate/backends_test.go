package migrate_test

import (
	"encoding/json"
	"testing"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

func (c oldCluster) serve(routes ...ingressconfig.Route) {
	c.t.Helper()
	shard := ingressconfig.Shard{VirtualHosts: []ingressconfig.VirtualHost{{Routes: routes}}}
	secret, err := shard.Secret("shard", "ingress")
	if err != nil {
		c.t.Fatal(err)
	}
	text, err := json.Marshal(secret)
	if err != nil {
		c.t.Fatal(err)
	}
	c.create("", "namespace {metadata: {name: "+ingressconfig.Namespace+"}}")
	c.create(ingressconfig.Namespace, "secret "+string(text))
}

func (c oldCluster) sharedWith(kind, namespace, name string) string {
	c.t.Helper()
	k, _ := c.Kinds().ByShortName(kind)
	stored, err := c.Get(objectstest.As(pki.AdminIdentity()), objects.Target{Kind: k, Namespace: namespace, Name: name}, "")
	if err != nil {
		c.t.Fatal(err)
	}
	obj, err := stored.Decode()
	if err != nil {
		c.t.Fatal(err)
	}
	return obj.GetAnnotations()[ingressconfig.ShareBackendsKey]
}

func TestBackendsInUseAreShared(t *testing.T) {
	c := newCluster(t)
	want := map[string]string{"shop": "", "hop": "", "api": "shop", "sso": "blog,old,shop", "copies": "blog", "unused": ""}
	for name := range want {
		annotations := "{}"
		if name == "sso" {
			annotations = "{muster.io/share-backends-with: old}"
		}
		c.create("", "namespace {metadata: {name: "+name+", annotations: "+annotations+"}}")
	}
	c.create("hop", `service {metadata: {name: next}, spec: {type: ExternalName, externalName: web.api.svc.cluster.local}}`)
	c.create("shop", `service {metadata: {name: idle}, spec: {type: ExternalName, externalName: web.unused.svc.cluster.local}}`)
	// The earlier step labels this namespace.
	c.create("", `clusterrole {metadata: {name: write}, rules: [{apiGroups: [""], resources: [pods], verbs: [create]}]}`)
	c.create("sso", `pod {metadata: {name: a}, spec: {hostNetwork: true, containers: [{name: a, image: a}]}}`,
		`rolebinding {metadata: {name: b}, roleRef: {kind: ClusterRole, name: write}, subjects: [{kind: User, name: ann}]}`)
	login := &ingressconfig.Access{External: &ingressconfig.ExternalAuth{
		URL: ingressconfig.Template{Parts: []ingressconfig.Part{{Text: "http://login.sso.svc:9091/check"}}},
	}}
	c.serve(
		ingressconfig.Route{
			Source: ingressconfig.Source{Namespace: "shop"}, Access: login,
			Backends: []ingressconfig.Backend{{Address: "next.hop:80"}, {Address: "own.shop.svc:80"}, {Address: "a.gone.svc:80"}, {Address: "example.com:80"}},
		},
		ingressconfig.Route{
			Source: ingressconfig.Source{Namespace: "blog"}, Access: login,
			Filters: ingressconfig.Filters{Mirrors: []ingressconfig.Mirror{{Backend: ingressconfig.Backend{Address: "sink.copies.svc:80"}}}},
		},
	)
	for range 2 {
		c.beforeRaise(level.NamespaceBoundary)
		for name, grantees := range want {
			if got := c.sharedWith("namespace", "", name); got != grantees {
				t.Errorf("%s is shared with %q, want %q", name, got, grantees)
			}
		}
	}
	if got := c.sharedWith("service", "hop", "next"); got != "shop" {
		t.Errorf("the existing Service is shared with %q, want shop", got)
	}
	if c.enforced("sso") != "privileged" {
		t.Error("the earlier step did not change the namespace")
	}
}
