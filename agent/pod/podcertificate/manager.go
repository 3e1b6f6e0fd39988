// Package podcertificate requests and renews the certificates of a pod's podCertificate projections, like
// kubelet's package of the same name.
package podcertificate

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

	"github.com/musterhq/muster/internal/process/jitter"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// issueTimeout is how long a pod without a certificate waits for the signer before it reports an error.
	// Automated signers are faster.
	issueTimeout = 2 * time.Second
	// initialPollDelay is the delay before a request is first polled. The delay doubles each time.
	initialPollDelay = 25 * time.Millisecond
	// renewalJitter spreads the renewals of pods that started together.
	renewalJitter = 5 * time.Minute
	// overdue is how late a renewal may be before an event is recorded.
	overdue = 10 * time.Minute
)

// errWaiting means that the signer has not responded.
var errWaiting = errors.New("not issued yet")

// API is the part of the Kubernetes API that handles PodCertificateRequests.
type API interface {
	// RequestCertificate creates a request for the pod. proof is the proof of possession of the key.
	RequestCertificate(ctx context.Context, pod *corev1.Pod, p *corev1.PodCertificateProjection, proof []byte) (*certificatesv1.PodCertificateRequest, error)
	// CertificateRequest reads such a request. The error is NotFound once it is gone.
	CertificateRequest(ctx context.Context, pod *corev1.Pod, name string) (*certificatesv1.PodCertificateRequest, error)
}

// Credential is a key and the chain of its certificate, both in PEM.
type Credential struct{ Key, Chain []byte }

// Manager holds the certificates of one pod in memory, so a restarted agent requests new ones. Its methods
// are called by one goroutine.
type Manager struct {
	api API
	// event records an event on the pod.
	event func(pod *corev1.Pod, eventType, reason, format string, args ...any)
	log   *slog.Logger
	held  map[string]*certificate
	// slow is true if the last request exceeded issueTimeout. Further requests are then not waited for.
	slow bool
}

// certificate is the state of one projection.
type certificate struct {
	Credential
	renewAt, notAfter time.Time
	// asked is the private key of the pending request, or nil. request is that request's name.
	asked                        []byte
	request                      string
	refused                      error // permanent
	warnedOverdue, warnedExpired bool
}

// New returns a Manager without certificates.
func New(api API, event func(pod *corev1.Pod, eventType, reason, format string, args ...any), log *slog.Logger) *Manager {
	return &Manager{api: api, event: event, log: log, held: map[string]*certificate{}}
}

// Get returns the certificate of the projection that place identifies. A certificate that is due is renewed,
// and is still returned until the new one is issued.
func (m *Manager) Get(ctx context.Context, pod *corev1.Pod, place string, p *corev1.PodCertificateProjection) (Credential, error) {
	c := m.held[place]
	if c == nil {
		c = &certificate{}
		m.held[place] = c
	}
	if c.refused != nil {
		return Credential{}, c.refused
	}
	if c.Chain != nil && time.Now().Before(c.renewAt) {
		return c.Credential, nil
	}
	err := m.renew(ctx, pod, c, p)
	if c.Chain == nil || c.refused != nil {
		return Credential{}, err
	}
	if err != nil && !errors.Is(err, errWaiting) {
		m.log.Warn("pod certificate renewal failed", "signer", p.SignerName, "error", err, "expires", c.notAfter)
	}
	m.warnIfOverdue(pod, c)
	return c.Credential, nil
}

// renew creates a request, or checks the pending one.
func (m *Manager) renew(ctx context.Context, pod *corev1.Pod, c *certificate, p *corev1.PodCertificateProjection) error {
	if c.asked == nil {
		key, proof, err := newKey(p.KeyType)
		if err != nil {
			return err
		}
		request, err := m.api.RequestCertificate(ctx, pod, p, proof)
		if err != nil {
			return fmt.Errorf("request certificate: %w", err)
		}
		c.asked, c.request = key, request.Name
		if c.Chain != nil {
			return nil // The current certificate serves until the next call.
		}
		if m.slow {
			return m.check(ctx, pod, c, p)
		}
		return m.await(ctx, pod, c, p)
	}
	return m.check(ctx, pod, c, p)
}

// await polls a request until the signer responds or issueTimeout has passed.
func (m *Manager) await(ctx context.Context, pod *corev1.Pod, c *certificate, p *corev1.PodCertificateProjection) error {
	began := time.Now()
	for delay := initialPollDelay; wait.Sleep(ctx, delay); delay *= 2 {
		err := m.check(ctx, pod, c, p)
		m.slow = time.Since(began) > issueTimeout
		if m.slow || !errors.Is(err, errWaiting) {
			return err
		}
	}
	return ctx.Err()
}

// check processes the signer's response, if there is one.
func (m *Manager) check(ctx context.Context, pod *corev1.Pod, c *certificate, p *corev1.PodCertificateProjection) error {
	name := pod.Namespace + "/" + c.request
	request, err := m.api.CertificateRequest(ctx, pod, c.request)
	if apierrors.IsNotFound(err) {
		c.asked = nil // The request was deleted, or expired without a response.
		return fmt.Errorf("PodCertificateRequest %s was deleted before signer %q responded; a new request will be created", name, p.SignerName)
	}
	if err != nil {
		return fmt.Errorf("get PodCertificateRequest %s: %w", name, err)
	}
	for _, condition := range request.Status.Conditions {
		if condition.Status != metav1.ConditionTrue {
			continue
		}
		verb := map[string]string{
			certificatesv1.PodCertificateRequestConditionTypeDenied: "was denied",
			certificatesv1.PodCertificateRequestConditionTypeFailed: "failed",
		}[condition.Type]
		if verb != "" {
			c.refused = fmt.Errorf("PodCertificateRequest %s %s, reason=%q, message=%q", name, verb, condition.Reason, condition.Message)
			m.event(pod, corev1.EventTypeWarning, condition.Type, "%v", c.refused)
			return c.refused
		}
		if condition.Type == certificatesv1.PodCertificateRequestConditionTypeIssued {
			*c = issued(c.asked, &request.Status)
			return nil
		}
	}
	return fmt.Errorf("PodCertificateRequest %s is waiting for signer %q: %w", name, p.SignerName, errWaiting)
}

// issued converts the status of an issued request, which the API server has validated.
func issued(key []byte, status *certificatesv1.PodCertificateRequestStatus) certificate {
	c := certificate{Key: key, Chain: plainChain(status.CertificateChain)}
	if status.BeginRefreshAt != nil {
		c.renewAt = status.BeginRefreshAt.Add(jitter.Below(renewalJitter))
	}
	if status.NotAfter != nil {
		c.notAfter = status.NotAfter.Time
	}
	return c
}

// warnIfOverdue records one event when the renewal is overdue, and one when the certificate has expired.
func (m *Manager) warnIfOverdue(pod *corev1.Pod, c *certificate) {
	now := time.Now()
	if !c.warnedOverdue && now.After(c.renewAt.Add(overdue)) {
		c.warnedOverdue = true
		m.event(pod, corev1.EventTypeWarning, "CertificateOverdueForRefresh", "PodCertificate refresh overdue")
	}
	if !c.warnedExpired && now.After(c.notAfter) {
		c.warnedExpired = true
		m.event(pod, corev1.EventTypeWarning, "CertificateExpired", "PodCertificate expired")
	}
}
