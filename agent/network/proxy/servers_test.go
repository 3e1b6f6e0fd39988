package proxy_test

import (
	"testing"

	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/model/nodelink"
)

func TestPodsReachServersAsTheirNodeDoes(t *testing.T) {
	stored := &discoveryv1.EndpointSlice{
		Namespace: "default", Name: "kubernetes", Annotations: map[string]string{nodelink.ServersAnnotation: "172.31.0.5=203.0.113.5"},
		Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"172.31.0.5"}}},
	}
	for server, want := range map[string]string{"203.0.113.5:6442": "203.0.113.5", "172.31.0.5:6442": "172.31.0.5"} {
		got := proxy.WithExternalServers([]*discoveryv1.EndpointSlice{stored}, []string{server})[0].Endpoints[0].Addresses[0]
		if got != want {
			t.Errorf("a node that uses %s routes to %s, want %s", server, got, want)
		}
	}
	if got := stored.Endpoints[0].Addresses[0]; got != "172.31.0.5" {
		t.Errorf("the informer's object was changed to %s", got)
	}
}
