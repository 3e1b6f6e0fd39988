package join

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/musterhq/muster/internal/process/retention"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// renewRetry is the delay after a failed renewal. A third of the certificate's lifetime remains at that
// point.
const renewRetry = time.Minute

// stepDelay is how long a step of the clock must last before it causes a renewal.
const stepDelay = 24 * time.Hour

// Renewer is the part of ClusterService that renews certificates.
type Renewer interface {
	Renew(ctx context.Context, request *clusterv1.RenewRequest) (*clusterv1.RenewResponse, error)
}

// KeepRenewed renews the pair after two thirds of its certificate's lifetime, until ctx ends. New connections
// then use the new certificate.
func KeepRenewed(ctx context.Context, logger *slog.Logger, pair *pki.KeyPair, renewer Renewer) error {
	logger = logger.With("component", "renewal", "user", pair.Identity().User)
	clock := retention.New(nil)
	for {
		for delay := untilRenewal(pair, clock); delay > 0; delay = untilRenewal(pair, clock) {
			// Timers stop while a machine is suspended, so long waits are split.
			if !wait.Sleep(ctx, min(delay, time.Hour)) {
				return nil
			}
		}
		if err := renew(ctx, pair, pki.NewRequest, renewer); err != nil {
			pair.RenewalFailed()
			logger.Warn("certificate renewal failed; retrying", "expires", pair.Leaf().NotAfter, "error", err)
		} else {
			logger.Info("certificate renewed", "expires", pair.Leaf().NotAfter)
		}
		// By a clock that is ahead of the server's, a new certificate may be due too.
		if untilRenewal(pair, clock) <= 0 && !wait.Sleep(ctx, renewRetry) {
			return nil
		}
	}
}

// untilRenewal returns the time until the certificate is due. If all clocks of the cluster have jumped ahead, a new
// certificate would be invalid after their correction, so a step counts only once it has lasted or time runs out.
func untilRenewal(pair *pki.KeyPair, clock *retention.Clock) time.Duration {
	now := clock.Now(stepDelay)
	if left := time.Until(pair.Leaf().NotAfter); left > 0 && left < stepDelay {
		now = time.Now()
	}
	return pair.RenewAt().Sub(now)
}

func renew(ctx context.Context, pair *pki.KeyPair, request func() (keyPEM, csrDER []byte, err error), renewer Renewer) error {
	keyPEM, csr, err := request()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	response, err := renewer.Renew(ctx, &clusterv1.RenewRequest{CsrDer: csr})
	if err != nil {
		return fmt.Errorf("renew certificate: %w", err)
	}
	renewed, err := pki.NewKeyPair(response.GetCertificatePem(), keyPEM, pair.CAPEM())
	if err == nil {
		err = pki.CheckValidity(renewed.Leaf(), time.Now())
	}
	if err != nil { // The server's clock may be wrong, and the current certificate still works.
		return fmt.Errorf("check the renewed certificate: %w", err)
	}
	return pair.Replace(response.GetCertificatePem(), keyPEM)
}

// Servers renews through the first server that responds.
type Servers struct {
	Addresses func() []string
	KeyPair   *pki.KeyPair
}

// Renew implements Renewer.
func (s Servers) Renew(ctx context.Context, request *clusterv1.RenewRequest) (*clusterv1.RenewResponse, error) {
	var last error
	for _, address := range s.Addresses() {
		conn, err := Connect(address, s.KeyPair.PeerTLS(pki.IsServer, "h2"), nil)
		if err != nil {
			return nil, err
		}
		response, err := clusterv1.NewClusterServiceClient(conn).Renew(ctx, request)
		_ = conn.Close()
		if err == nil {
			return response, nil
		}
		last = fmt.Errorf("through %s: %w", address, err)
	}
	if last == nil {
		last = fmt.Errorf("no server is known")
	}
	return nil, last
}
