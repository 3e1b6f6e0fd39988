// Package csrsigner signs approved CertificateSigningRequests with the cluster's CA, like Kubernetes'
// csrsigning controller. It runs on the leader and not in the controller manager, because only servers hold
// the key.
package csrsigner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Resource is what this package acts on.
const Resource = "certificatesigningrequests"

const (
	// interval is how often the leader checks for new and changed requests.
	interval = time.Second

	requests = Resource + ".certificates.k8s.io"
	// minLifetime is the lower bound of a certificate's lifetime, whatever was requested.
	minLifetime = 10 * time.Minute
)

// Replica is the part of the replicated state that the signer needs. Its methods do not block.
type Replica interface {
	Store() *state.Store
	IsLeader() bool
}

// Config is what New needs.
type Config struct {
	// Name of this server.
	Name      string
	Authority *pki.CA
	Objects   *objects.Service
	Replica   Replica
	Logger    *slog.Logger
}

// Signer signs CertificateSigningRequests.
type Signer struct {
	config Config
	logger *slog.Logger
	kind   *registry.Kind
	seen   uint64 // the newest revision that was processed
}

// New returns a Signer; Run runs it.
func New(config Config) (*Signer, error) {
	if config.Authority == nil || config.Objects == nil || config.Replica == nil || config.Logger == nil {
		return nil, errors.New("new signer: authority, objects, replica and logger are required")
	}
	kind, ok := config.Objects.Kinds().ByStoreResource(requests)
	if !ok {
		return nil, fmt.Errorf("new signer: %s are not served", requests)
	}
	return &Signer{config: config, kind: kind, logger: config.Logger.With("component", "signing")}, nil
}

// Run signs requests while this server is the leader, until ctx ends.
func (s *Signer) Run(ctx context.Context) error {
	asServer := access.AsServer(ctx, s.config.Name, "certificate-controller")
	for tick.Wait(ctx, interval) {
		if !s.config.Replica.IsLeader() {
			s.seen = 0
			continue
		}
		s.signPending(asServer)
	}
	return nil
}

// signPending processes the requests that changed since the last pass. After a failed write, the next pass
// repeats them.
func (s *Signer) signPending(ctx context.Context) {
	newest, failed := s.seen, false
	for e := range s.config.Replica.Store().View().List(requests, "") {
		if e.ModRevision <= s.seen {
			continue
		}
		newest = max(newest, e.ModRevision)
		if err := s.sign(ctx, e); err != nil && ctx.Err() == nil {
			failed = true
			s.logger.Warn("certificate signing request could not be signed", "name", e.Key.Name, "error", err)
		}
	}
	if !failed {
		s.seen = newest
	}
}

// sign signs one request, or marks it as failed.
func (s *Signer) sign(ctx context.Context, e *state.Entry) error {
	csr := &certificatesv1.CertificateSigningRequest{}
	if err := csr.Unmarshal(e.Value()); err != nil {
		return fmt.Errorf("decode request: %w", err)
	}
	check, ours := policies[csr.Spec.SignerName]
	if !ours || !approved(csr) || len(csr.Status.Certificate) > 0 {
		return nil
	}
	request, err := pki.ParseRequest(csr.Spec.Request)
	if err != nil {
		return fmt.Errorf("parse request: %w", err)
	}
	if err := check(request, csr.Spec.Usages); err != nil {
		csr.Status.Conditions = append(csr.Status.Conditions, certificatesv1.CertificateSigningRequestCondition{
			Type: certificatesv1.CertificateFailed, Status: corev1.ConditionTrue,
			Reason: "SignerValidationFailure", Message: err.Error(), LastUpdateTime: metav1.Now(),
		})
	} else if csr.Status.Certificate, err = s.config.Authority.SignApproved(request, names(csr.Spec.Usages), lifetime(csr.Spec.ExpirationSeconds)); err != nil {
		return err
	}
	csr.ResourceVersion = fmt.Sprint(e.ModRevision)
	t := objects.Target{Kind: s.kind, Name: csr.Name, Subresource: "status"}
	_, err = s.config.Objects.Update(ctx, t, csr, false)
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return nil // The next pass sees the new version, if there is one.
	}
	return err
}

// approved reports whether a request is approved, and neither denied nor failed.
func approved(csr *certificatesv1.CertificateSigningRequest) bool {
	yes := false
	for _, c := range csr.Status.Conditions {
		switch c.Type {
		case certificatesv1.CertificateApproved:
			yes = true
		case certificatesv1.CertificateDenied, certificatesv1.CertificateFailed:
			return false
		}
	}
	return yes
}

func names(usages []certificatesv1.KeyUsage) []string {
	out := make([]string, len(usages))
	for i, u := range usages {
		out[i] = string(u)
	}
	return out
}

// lifetime returns the requested lifetime of the certificate, within bounds.
func lifetime(seconds *int32) time.Duration {
	if seconds == nil {
		return pki.CertificateLife
	}
	return min(max(time.Duration(*seconds)*time.Second, minLifetime), pki.CertificateLife)
}
