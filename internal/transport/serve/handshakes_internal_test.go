package serve

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/security/pki"
)

// stuckGate is a queue of some length that does not move.
type stuckGate int

func (stuckGate) Wait(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func (g stuckGate) Waiting() int { return int(g) }

func TestPacedHandshakes(t *testing.T) {
	agent, admin := pki.NodeIdentity("n1"), pki.AdminIdentity()
	for name, test := range map[string]struct {
		queue     stuckGate // of the agents
		client    pki.Identity
		protocols []string
		took      time.Duration
		rejected  bool
	}{
		"an agent in a storm":           {1000, agent, []string{"h2"}, grpcMaxWait, true},
		"an agent after a pause":        {3, agent, []string{"h2"}, grpcMaxWait, false},
		"another server during a storm": {1000, pki.ServerIdentity("s2"), []string{"h2"}, 0, false},
		"the CLI during a storm":        {1000, admin, []string{"muster-grpc", "h2"}, 0, false},
		"a node's upgrader in a storm":  {1000, agent, []string{"muster-grpc", "h2"}, 0, false},
		"kubectl during a storm":        {1000, admin, []string{"h2", "http/1.1"}, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ca, err := pki.NewCA("test")
				if err != nil {
					t.Fatal(err)
				}
				pair, err := ca.IssuePair(pki.ServerIdentity("s1"), nil, time.Hour)
				if err != nil {
					t.Fatal(err)
				}
				client, err := ca.IssuePair(test.client, nil, time.Hour)
				if err != nil {
					t.Fatal(err)
				}
				// Only the listener's own hook has a certificate, as after a CA rotation.
				config := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
					return pair.ServerTLS(tls.NoClientCert, "h2"), nil
				}}
				paceHandshakes(config, test.queue, separateGates())
				near, far := net.Pipe()
				defer near.Close()
				go func() { _ = tls.Server(far, config).Handshake() }()
				start := time.Now()
				err = tls.Client(near, client.PeerTLS(pki.IsServer, test.protocols...)).Handshake()
				if (err != nil) != test.rejected || (err != nil && !strings.Contains(err.Error(), "internal error")) || time.Since(start) != test.took {
					t.Errorf("after %v: %v", time.Since(start), err)
				}
			})
		})
	}
}
