package gateway

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/gateway/translate"
)

func TestProgress(t *testing.T) {
	dns := []translate.Port{{Number: 53, UDP: true}}
	udp := []corev1.ServicePort{{Port: 53, Protocol: corev1.ProtocolUDP}}
	for want, status := range map[string]configstore.Status{
		"":                   {Ports: udp, Ready: true},
		"no proxy is ready":  {Ports: udp},
		"ports to open":      {Ports: []corev1.ServicePort{{Port: 53, Protocol: corev1.ProtocolTCP}}, Ready: true},
		"none is left":       {Ports: udp, Ready: true, Reason: "PoolExhausted", Message: "none is left"},
		"load-balancer-pool": {Ports: udp, Ready: true, Reason: "PortInUse"},
	} {
		if got := progress(status, dns).Waiting; !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%+v waits for %q; want %q", status, got, want)
		}
	}
}

func TestFreePortIsOpenBesideOneThatIsTaken(t *testing.T) {
	status := configstore.Status{Reason: "PortInUse", Addresses: []corev1.LoadBalancerIngress{{
		IP: "10.0.0.1", Ports: []corev1.PortStatus{{Port: 80, Error: new("muster.io/PortInUse")}, {Port: 80, Protocol: corev1.ProtocolUDP}},
	}}}
	if open := progress(status, nil).Open; len(open) > 0 {
		t.Errorf("without a proxy %v are open", open)
	}
	status.Ready = true
	if open := progress(status, nil).Open; !slices.Equal(open, []translate.Port{{Number: 80, UDP: true}}) {
		t.Errorf("%v are open", open)
	}
}

func TestHostThatIsTooLargeKeepsItsNameAndFails(t *testing.T) {
	route := ingressconfig.Route{
		Source: ingressconfig.Source{Kind: "HTTPRoute", Namespace: "production", Name: "checkout"}, Match: ingressconfig.Match{Path: ingressconfig.Text{Kind: ingressconfig.Prefix, Value: "/api/checkout"}},
		Backends: []ingressconfig.Backend{{Weight: 1, Namespace: "production", Service: "checkout", PortName: "http"}},
	}
	of := func(routes int) *ingressconfig.Shard {
		return &ingressconfig.Shard{VirtualHosts: []ingressconfig.VirtualHost{{TLS: &ingressconfig.ServerTLS{ClientCAs: "ours"}, Routes: slices.Repeat([]ingressconfig.Route{route}, routes)}}}
	}
	fits, large := of(3000), of(6000)
	if why := shrink("a.example", fits) + shrink("b.example", large); !strings.HasPrefix(why, "b.example is not served") {
		t.Errorf("it says %q", why)
	}
	if vhost := large.VirtualHosts[0]; len(vhost.Routes) != 1 || vhost.Routes[0].Status != 500 || vhost.TLS.ClientCAs != "ours" || len(fits.VirtualHosts[0].Routes) != 3000 {
		t.Errorf("%d and %d routes are left", len(fits.VirtualHosts[0].Routes), len(vhost.Routes))
	}
}

func TestOversizedVirtualHostSparesOtherPorts(t *testing.T) {
	// As JSON the first would be 100 GB.
	megabyte := strings.Repeat("x", 1<<20)
	route := ingressconfig.Route{Backends: slices.Repeat([]ingressconfig.Backend{{TLS: &ingressconfig.ClientTLS{CAs: megabyte}}}, 100)}
	for want, large := range map[string]ingressconfig.VirtualHost{
		"HTTP 80 [500];HTTPS 443 [0];":             {Port: 80, Protocol: ingressconfig.HTTP, Routes: slices.Repeat([]ingressconfig.Route{route}, 1000)},
		"HTTPS 8443 [];HTTPS 443 [0];TLS 8443 [];": {Port: 8443, Protocol: ingressconfig.HTTPS, Routes: []ingressconfig.Route{{}}, TLS: &ingressconfig.ServerTLS{ClientCAs: megabyte}},
	} {
		shard := &ingressconfig.Shard{VirtualHosts: []ingressconfig.VirtualHost{{Port: 443, Protocol: ingressconfig.HTTPS, TLS: &ingressconfig.ServerTLS{}, Routes: []ingressconfig.Route{{}}}, large}}
		why, got := shrink("a.example", shard), ""
		for _, vhost := range shard.VirtualHosts {
			var statuses []int
			for _, r := range vhost.Routes {
				statuses = append(statuses, r.Status)
			}
			got += fmt.Sprintf("%s %d %v;", vhost.Protocol, vhost.Port, statuses)
		}
		if _, err := shard.Secret("", ""); err != nil || got != want || !strings.Contains(why, fmt.Sprint("port ", large.Port)) {
			t.Errorf("%s; want %s; it says %q; %v", got, want, why, err)
		}
	}
}
