package serve

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/process/pace"
)

const (
	// handshakesPerCPU is the width of the gate. A handshake costs about a millisecond of CPU time, and the watches
	// that follow it cost as much again.
	handshakesPerCPU = 2
	// grpcPatience and httpPatience are how long a handshake may wait: half of the time after which the SDK and
	// client-go give up. An older handshake would probably be wasted.
	grpcPatience, httpPatience = time.Second, 5 * time.Second
	// minRejectedQueue is the shortest queue from which handshakes are rejected. A shorter queue is slow because the
	// whole process was paused, and will soon be empty.
	minRejectedQueue = 64

	httpALPN = "http/1.1"
)

// errTooManyHandshakes reaches the client as the TLS alert internal_error, on which the SDK backs off.
var errTooManyHandshakes = errors.New("too many TLS handshakes are waiting")

// handshakeGate is a pace.Gate.
type handshakeGate interface {
	Wait(ctx context.Context) error
	Waiting() int
}

// ControlALPN is offered after "h2" by the scheduler and the controller manager. It is never negotiated and grants
// nothing, but selects a queue for the handshake.
const ControlALPN = "muster-control"

// PaceHandshakes makes a listener's TLS handshakes give way to established connections, and rejects those that
// wait too long. Otherwise thousands of simultaneous handshakes would all time out, and all be repeated. HTTP clients,
// the control plane and each of the given ALPN protocols have a separate queue, and do not wait for reconnecting agents.
func PaceHandshakes(config *tls.Config, protocols ...string) {
	separate := map[string]handshakeGate{}
	for _, protocol := range append([]string{httpALPN, ControlALPN}, protocols...) {
		separate[protocol] = pace.NewGate(handshakesPerCPU)
	}
	paceHandshakes(config, pace.NewGate(handshakesPerCPU), separate)
}

func paceHandshakes(config *tls.Config, common handshakeGate, separate map[string]handshakeGate) {
	next := config.GetConfigForClient
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		gate, patience := common, grpcPatience
		for _, protocol := range hello.SupportedProtos {
			gate = cmp.Or(separate[protocol], gate)
		}
		if len(hello.SupportedProtos) == 0 || slices.Contains(hello.SupportedProtos, httpALPN) {
			gate, patience = separate[httpALPN], httpPatience
		}
		ctx, cancel := context.WithTimeout(hello.Context(), patience)
		defer cancel()
		if gate.Wait(ctx) != nil && gate.Waiting() >= minRejectedQueue {
			return nil, errTooManyHandshakes
		}
		if next == nil {
			return nil, nil
		}
		return next(hello)
	}
}
