package acme

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/request"
)

func TestUnrenewableCertificateIsRejectedAndHasExpiryMetric(t *testing.T) {
	key, leaf := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), &x509.Certificate{NotAfter: time.Unix(2e9, 0)}
	der, err := x509.CreateCertificate(rand.Reader, leaf, leaf, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	s := &corev1.Secret{Type: corev1.SecretTypeTLS, Immutable: new(true), Data: map[string][]byte{"tls.crt": pem.EncodeToMemory(&pem.Block{Bytes: der})}}
	s.Annotations = map[string]string{sealAnnotation: seal(s)}
	c := &certificate{requested: &request.Certificate{}}
	if c.current, err = current(s); err == nil || errors.Is(err, errForeign) {
		t.Errorf("an immutable Secret: %v", err)
	}
	e, registry := newExpiries(), prometheus.NewRegistry()
	registry.MustRegister(e)
	e.update(c)
	if got, _ := registry.Gather(); len(got) != 1 || got[0].GetMetric()[0].GetGauge().GetValue() != 2e9 {
		t.Errorf("the metric is %v", got)
	}
	e.update(&certificate{})
	if got, _ := registry.Gather(); len(got) != 0 {
		t.Errorf("nobody asks, and the metric is %v", got)
	}
}
