package podcertificate_test

import (
	"context"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/pod/podcertificate"
	"github.com/musterhq/muster/internal/testing/randtest"
)

// cluster has the requests, and a signer that the test controls.
type cluster struct {
	requests []*certificatesv1.PodCertificateRequest
	events   []string
	// issueAt is when the signer issues the last request, unless it is zero.
	issueAt time.Time
}

func (c *cluster) RequestCertificate(_ context.Context, pod *corev1.Pod, p *corev1.PodCertificateProjection, proof []byte) (*certificatesv1.PodCertificateRequest, error) {
	r := &certificatesv1.PodCertificateRequest{Name: fmt.Sprintf("req-%d", len(c.requests)),
		Spec: certificatesv1.PodCertificateRequestSpec{PodName: pod.Name, SignerName: p.SignerName, StubPKCS10Request: proof}}
	c.requests = append(c.requests, r)
	return r, nil
}

func (c *cluster) CertificateRequest(_ context.Context, _ *corev1.Pod, name string) (*certificatesv1.PodCertificateRequest, error) {
	if !c.issueAt.IsZero() && !time.Now().Before(c.issueAt) {
		c.issueAt = time.Time{}
		c.answer("Issued")
	}
	for _, r := range c.requests {
		if r != nil && r.Name == name {
			return r, nil
		}
	}
	return nil, apierrors.NewNotFound(certificatesv1.Resource("podcertificaterequests"), name)
}

func (c *cluster) event(_ *corev1.Pod, _, reason, format string, args ...any) {
	c.events = append(c.events, reason+": "+fmt.Sprintf(format, args...))
}

// answer decides the last request; a certificate is the request's number, and lasts an hour.
func (c *cluster) answer(condition string) {
	n := len(c.requests) - 1
	status := &c.requests[n].Status
	status.Conditions = []metav1.Condition{{Type: condition, Status: metav1.ConditionTrue, Reason: "Policy", Message: "not here"}}
	if condition != certificatesv1.PodCertificateRequestConditionTypeIssued {
		return
	}
	begin, end := metav1.NewTime(time.Now().Add(40*time.Minute)), metav1.NewTime(time.Now().Add(time.Hour))
	status.BeginRefreshAt, status.NotAfter, status.CertificateChain = &begin, &end, "by the office\n"+chain(n)
}

func chain(n int) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte{byte(n)}}))
}

// inBubble runs a test in virtual time, with a pod that wants a certificate.
func inBubble(t *testing.T, test func(t *testing.T, c *cluster, get func() string)) {
	randtest.Bubble(t, func(t *testing.T) {
		c := &cluster{}
		keeper := podcertificate.New(c, c.event, slog.New(slog.DiscardHandler))
		pod := &corev1.Pod{Namespace: "default", Name: "web"}
		test(t, c, func() string {
			got, err := keeper.Get(t.Context(), pod, "tls[0]", &corev1.PodCertificateProjection{SignerName: "example.com/s", KeyType: "ED25519"})
			if err != nil {
				return err.Error()
			}
			return string(got.Chain)
		})
	})
}

func check(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got  %s\nwant %s", what, got, want)
	}
}

func TestCertificateIsRenewed(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster, get func() string) {
		began := time.Now()
		c.issueAt = began.Add(300 * time.Millisecond)
		check(t, "at first", get(), chain(0))
		if took := time.Since(began); took > time.Second {
			t.Errorf("the signer's answer was seen after %s", took)
		}
		time.Sleep(39 * time.Minute)
		check(t, "before it is due", get(), chain(0))
		time.Sleep(6 * time.Minute)
		began = time.Now()
		check(t, "while it is renewed", get(), chain(0))
		check(t, "while the signer thinks", get(), chain(0))
		if len(c.requests) != 2 || time.Since(began) != 0 {
			t.Errorf("%d requests; the pod waited for %s", len(c.requests), time.Since(began))
		}
		time.Sleep(11 * time.Minute)
		get()
		time.Sleep(5 * time.Minute)
		check(t, "after its end", get(), chain(0))
		get()
		check(t, "events", strings.Join(c.events, "; "), "CertificateOverdueForRefresh: PodCertificate refresh overdue; CertificateExpired: PodCertificate expired")
		c.answer("Issued")
		check(t, "once it is renewed", get(), chain(1))
	})
}

func TestDeniedOrFailedRequestIsAnError(t *testing.T) {
	for condition, verb := range map[string]string{"Denied": "was denied", "Failed": "failed"} {
		inBubble(t, func(t *testing.T, c *cluster, get func() string) {
			check(t, "before an answer", get(), `PodCertificateRequest default/req-0 is waiting for signer "example.com/s": not issued yet`)
			c.answer(condition)
			refusal := "PodCertificateRequest default/req-0 " + verb + `, reason="Policy", message="not here"`
			check(t, condition, get(), refusal)
			time.Sleep(time.Hour)
			check(t, "later", get(), refusal)
			if len(c.requests) != 1 || !slices.Equal(c.events, []string{condition + ": " + refusal}) {
				t.Errorf("%d requests, events %q", len(c.requests), c.events)
			}
		})
	}
}

func TestDeletedRequestIsCreatedAgain(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster, get func() string) {
		get()
		c.requests[0] = nil
		check(t, "without the request", get(), `PodCertificateRequest default/req-0 was deleted before signer "example.com/s" responded; a new request will be created`)
		get()
		c.answer("Issued")
		check(t, "with another one", get(), chain(1))
	})
}

// A human signer responds late, so all certificates of the pod are requested without waiting.
func TestPodDoesNotWaitForEachCertificate(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := &cluster{}
		keeper, began := podcertificate.New(c, c.event, slog.New(slog.DiscardHandler)), time.Now()
		for i := range 10 {
			if _, err := keeper.Get(t.Context(), &corev1.Pod{}, fmt.Sprint(i), &corev1.PodCertificateProjection{KeyType: "ED25519"}); err == nil {
				t.Error("there is a certificate, though nobody signed")
			}
		}
		if took := time.Since(began); took > 5*time.Second || len(c.requests) != 10 {
			t.Errorf("%d requests after %s", len(c.requests), took)
		}
	})
}

func TestKeys(t *testing.T) {
	c := &cluster{}
	for _, keyType := range []string{"RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"} {
		keeper := podcertificate.New(issuing{c}, c.event, slog.New(slog.DiscardHandler))
		got, err := keeper.Get(t.Context(), &corev1.Pod{}, "", &corev1.PodCertificateProjection{KeyType: keyType})
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode(got.Key)
		key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
		if err != nil || block.Type != "PRIVATE KEY" {
			t.Fatalf("%s: %s, %v", keyType, block.Type, err)
		}
		proof, err := x509.ParseCertificateRequest(c.requests[len(c.requests)-1].Spec.StubPKCS10Request)
		if err != nil || proof.CheckSignature() != nil {
			t.Fatalf("%s: proof %v, %v", keyType, proof, err)
		}
		if !key.(crypto.Signer).Public().(interface{ Equal(crypto.PublicKey) bool }).Equal(proof.PublicKey) {
			t.Errorf("%s: the proof is for another key", keyType)
		}
	}
}

// issuing issues each certificate immediately.
type issuing struct{ *cluster }

func (i issuing) CertificateRequest(ctx context.Context, pod *corev1.Pod, name string) (*certificatesv1.PodCertificateRequest, error) {
	i.answer("Issued")
	return i.cluster.CertificateRequest(ctx, pod, name)
}
