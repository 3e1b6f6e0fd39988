package agent

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/timeseries"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// One port has the agent's gRPC service, as clients of earlier versions call it, and kubelet's
// API for those who speak HTTP.
func TestPortIsShared(t *testing.T) {
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	pair := func(id pki.Identity) *pki.KeyPair {
		out, err := ca.IssuePair(id, nil, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	c := config(t)
	c.KeyPair, c.MetricsHistoryBytes = pair(pki.NodeIdentity("n1")), 1<<30
	if c.Listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	a, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- a.serve(ctx) }()
	defer func() {
		cancel()
		if err := <-served; err != nil {
			t.Error(err)
		}
		if err := a.client.Close(); err != nil {
			t.Error(err)
		}
	}()
	server, address := pair(pki.ServerIdentity("s1")), c.Listener.Addr().String()

	for name, tc := range map[string]struct {
		tls  *tls.Config
		code codes.Code
	}{
		"a server":                   {server.PeerTLS(pki.IsNode("n1")), codes.OK},
		"a server that offers h2":    {server.PeerTLS(pki.IsNode("n1"), "h2"), codes.OK},
		"who has no certificate":     {&tls.Config{InsecureSkipVerify: true}, codes.Unavailable},
		"who has another's identity": {pair(pki.NodeIdentity("n2")).PeerTLS(pki.IsNode("n1")), codes.PermissionDenied},
	} {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(tc.tls)))
		if err != nil {
			t.Fatal(err)
		}
		_, err = agentv1.NewAgentServiceClient(conn).Ping(t.Context(), &agentv1.PingRequest{})
		if status.Code(err) != tc.code {
			t.Errorf("gRPC, %s: %v, want %s", name, err, tc.code)
		}
		querier, err := timeseries.Remote(conn).Querier(0, 1)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err = querier.LabelNames(t.Context(), nil); status.Code(err) != tc.code {
			t.Errorf("metrics history, %s: %v, want %s", name, err, tc.code)
		}
		_ = conn.Close()
	}

	for name, tc := range map[string]struct {
		tls  *tls.Config
		code int
		body string
	}{
		"a server":              {server.PeerTLS(pki.IsNode("n1"), "h2", "http/1.1"), 500, "the node network is not set up yet"},
		"who names no protocol": {server.PeerTLS(pki.IsNode("n1")), 500, "the node network is not set up yet"},
		"anonymous":             {&tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2", "http/1.1"}}, 401, "Unauthorized"},
	} {
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: tc.tls, DisableKeepAlives: true}}
		response, err := client.Get("https://" + address + "/healthz")
		if err != nil {
			t.Errorf("HTTP, %s: %v", name, err)
			continue
		}
		body, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if err != nil || response.StatusCode != tc.code || !strings.Contains(string(body), tc.body) {
			t.Errorf("HTTP, %s: %d %s, %v", name, response.StatusCode, body, err)
		}
	}
}
