package serve

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/process/pace"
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
	for name, test := range map[string]struct {
		queue     stuckGate // of the gRPC clients
		protocols []string
		took      time.Duration
		rejected  bool
	}{
		"an agent in a storm":          {1000, []string{"h2"}, grpcPatience, true},
		"an agent after a pause":       {3, []string{"h2"}, grpcPatience, false},
		"the scheduler during a storm": {1000, []string{"h2", ControlALPN}, 0, false},
		"kubectl during a storm":       {1000, []string{"h2", "http/1.1"}, 0, false},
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
				// Only the listener's own hook has a certificate, as after a CA rotation.
				config := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return pair.PeerTLS(pki.IsServer, "h2"), nil }}
				paceHandshakes(config, test.queue, map[string]handshakeGate{httpALPN: pace.NewGate(1), ControlALPN: pace.NewGate(1)})
				near, far := net.Pipe()
				defer near.Close()
				go func() { _ = tls.Server(far, config).Handshake() }()
				start := time.Now()
				err = tls.Client(near, pair.PeerTLS(pki.IsServer, test.protocols...)).Handshake()
				if (err != nil) != test.rejected || err != nil && !strings.Contains(err.Error(), "internal error") || time.Since(start) != test.took {
					t.Errorf("after %v: %v", time.Since(start), err)
				}
			})
		})
	}
}
