package network

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"testing"

	"github.com/miekg/dns"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	agentdns "github.com/musterhq/muster/agent/network/dns"
	"github.com/musterhq/muster/internal/testing/loopaddr"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/sdk/sdktest"
)

// The DNS server applies each valid change of the ConfigMap, and ignores an invalid one.
func TestDNSConfigReload(t *testing.T) {
	client := sdktest.New(t).Client(t)
	at := loopaddr.Free()
	server, err := agentdns.New(agentdns.Config{
		Address: at.Addr(), Port: at.Port(), Upstreams: []netip.AddrPort{}, Logger: slog.New(slog.DiscardHandler),
		Services:       informer.New[*corev1.Service](client, informer.Options{}),
		EndpointSlices: informer.New[*discoveryv1.EndpointSlice](client, informer.Options{}),
	})
	if err != nil {
		t.Fatal(err)
	}
	config := newCustomDNS(client, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	known, ended := make(chan struct{}), make(chan error, 2)
	go func() { ended <- server.Run(ctx) }()
	go func() { ended <- config.sync(ctx, server, func() { close(known) }) }()
	defer func() {
		cancel()
		for range 2 {
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}
	}()
	<-known
	<-server.Ready()
	const broken = "nonsense"
	custom := &corev1.ConfigMap{Namespace: "kube-system", Name: "coredns-custom"}
	for i, step := range []struct{ hosts, want string }{
		{"hosts {\n10.0.0.7 db.example\nfallthrough\n}", "10.0.0.7"},
		{broken, "10.0.0.7"},
		{"hosts {\n10.0.0.8 db.example\nfallthrough\n}", "10.0.0.8"},
	} {
		custom.Data = map[string]string{"m.override": step.hosts}
		if i == 0 {
			custom, err = sdk.Create(t.Context(), client, custom)
		} else {
			custom, err = sdk.Update(t.Context(), client, custom)
		}
		if err != nil {
			t.Fatal(err)
		}
		awaitName(t, at.String(), step.want, func() bool {
			wrong := config.err.Load()
			return wrong != nil && (*wrong != nil) == (step.hosts == broken)
		})
	}
	if err := sdk.Delete[*corev1.ConfigMap](t.Context(), client, custom.Namespace, custom.Name, sdk.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	awaitName(t, at.String(), "", func() bool { return true })
}

// awaitName waits until the server gives the address for db.example, and the rest holds.
func awaitName(t *testing.T, server, want string, holds func() bool) {
	t.Helper()
	poll.NoError(t, func() error {
		reply, err := dns.Exchange(new(dns.Msg).SetQuestion("db.example.", dns.TypeA), server)
		if err != nil {
			return err
		}
		got := ""
		if len(reply.Answer) > 0 {
			got = reply.Answer[0].(*dns.A).A.String()
		}
		if got != want || !holds() {
			return fmt.Errorf("db.example is %q, want %q", got, want)
		}
		return nil
	})
}
