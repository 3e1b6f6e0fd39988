package ingress

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"reflect"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/sdk"
)

// certificate adds the certificate in a Secret, which an object of the given kind uses for the hosts. ordered
// is set if the object requests the certificate through ACME.
func (q *explainer) certificate(ctx context.Context, kind, namespace, name string, hosts []string, ordered bool) {
	c, wrong := Certificate{Hosts: hosts, Secret: name, State: "unknown"}, false
	subject := "the certificate in the Secret"
	secret, err := sdk.Get[*corev1.Secret](ctx, q.client, namespace, name)
	if apierrors.IsNotFound(err) {
		subject, c.State, wrong = "the Secret", "does not exist", true
	} else if q.read("Secrets in "+namespace, err) {
		c.State, wrong = checkCertificate(secret, hosts, time.Now())
	}
	if !slices.ContainsFunc(q.Certificates, func(o Certificate) bool { return reflect.DeepEqual(o, c) }) {
		q.Certificates = append(q.Certificates, c)
	}
	switch {
	case wrong && ordered:
		q.problemf("%s %s/%s %s: a certificate is requested from an issuer, and the warnings show any failure", subject, namespace, name, c.State)
	case wrong:
		q.problemf("%s %s/%s %s: store a valid certificate with `kubectl -n %[2]s create secret tls`, or annotate the %[5]s with muster.io/certificate=letsencrypt",
			subject, namespace, name, c.State, kind)
	}
}

// checkCertificate describes a certificate, and reports whether clients reject it whichever CAs they trust.
func checkCertificate(secret *corev1.Secret, hosts []string, now time.Time) (state string, wrong bool) {
	pair, err := tls.X509KeyPair(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return fmt.Sprintf("cannot be used (%v)", err), true
	}
	leaf, until := pair.Leaf, pair.Leaf.NotAfter.UTC().Format(time.DateOnly)
	if fault := routecheck.CertificateFault(leaf, hosts, now); fault != "" {
		return fault, true
	}
	if bytes.Equal(leaf.RawIssuer, leaf.RawSubject) {
		return "is self-signed, valid until " + until, false
	}
	return fmt.Sprintf("is issued by %q, valid until %s", leaf.Issuer.CommonName, until), false
}
