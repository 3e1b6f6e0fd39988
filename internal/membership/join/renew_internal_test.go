package join

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/process/retention"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// signer is a server that signs certificates for a lifetime.
type signer struct {
	ca    *pki.CA
	life  time.Duration
	calls int
}

func (s *signer) Renew(_ context.Context, r *clusterv1.RenewRequest) (*clusterv1.RenewResponse, error) {
	s.calls++
	certificate, err := s.ca.SignRequest(r.GetCsrDer(), pki.NodeIdentity("n"), nil, s.life)
	return &clusterv1.RenewResponse{CertificatePem: certificate}, err
}

func newSigner(t *testing.T, life time.Duration) (*signer, *pki.KeyPair) {
	ca, err := pki.NewCA("c")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.IssuePair(pki.NodeIdentity("n"), nil, pki.CertificateLife)
	if err != nil {
		t.Fatal(err)
	}
	return &signer{ca: ca, life: life}, pair
}

func TestRenewalKeepsTheCertificateIfTheNewOneIsInvalid(t *testing.T) {
	s, pair := newSigner(t, -time.Minute)
	before := pair.Leaf()
	if err := renew(t.Context(), pair, pki.NewRequest, s); err == nil || pair.Leaf() != before {
		t.Errorf("an invalid certificate was accepted: %v", err)
	}
}

func TestCertificateThatIsAlwaysDueIsRenewedOnceAMinute(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		s, pair := newSigner(t, 2*time.Minute)
		ctx, cancel := context.WithDeadline(t.Context(), pair.RenewAt().Add(150*time.Second))
		defer cancel()
		if err := KeepRenewed(ctx, slog.New(slog.DiscardHandler), pair, s); err != nil || s.calls != 3 {
			t.Errorf("%d renewals, %v", s.calls, err)
		}
	})
}

func TestClockJumpCausesNoRenewal(t *testing.T) {
	_, pair := newSigner(t, 0)
	var skew time.Duration
	clock := retention.New(func() time.Time { return time.Now().Add(skew) })
	skew = 300 * 24 * time.Hour
	if untilRenewal(pair, clock) <= 0 {
		t.Error("the certificate is due")
	}
}
