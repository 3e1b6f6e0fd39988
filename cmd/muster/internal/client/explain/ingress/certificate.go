package ingress

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/publicname"
	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/sdk"
)

// maxNames limits the names of a certificate in a text.
const maxNames = 5

// certificate adds the certificate in a Secret, which an object of the given kind uses for the hosts. ordered
// is set if the object requests the certificate through ACME.
func (q *explainer) certificate(ctx context.Context, kind, namespace, name string, hosts []string, ordered bool) {
	c := Certificate{Hosts: hosts, Secret: name, State: "unknown"}
	remedy := fmt.Sprintf("store a valid certificate with `kubectl -n %s create secret tls`, or annotate the %s with muster.io/certificate=letsencrypt",
		namespace, kind)
	if ordered {
		remedy = "a certificate is requested from an issuer, and the warnings show any failure"
	}
	secret, err := sdk.Get[*corev1.Secret](ctx, q.client, namespace, name)
	if apierrors.IsNotFound(err) {
		c.State = "does not exist"
		q.problemf("the Secret %s/%s %s: %s", namespace, name, c.State, remedy)
	} else if q.read("Secrets in "+namespace, err) {
		c.State = q.checkCertificate(secret, hosts, remedy, time.Now())
	}
	if !slices.ContainsFunc(q.Certificates, func(o Certificate) bool { return reflect.DeepEqual(o, c) }) {
		q.Certificates = append(q.Certificates, c)
	}
}

// omitPrivateHosts returns the hosts of a TLS entry whose Secret needs a certificate. It adds those with the default certificate.
func (q *explainer) omitPrivateHosts(ctx context.Context, ing *networkingv1.Ingress, entry networkingv1.IngressTLS) (others []string) {
	isPrivate := func(host string) bool { return publicname.ExpectsDefault(ing, host) }
	if !slices.ContainsFunc(entry.Hosts, isPrivate) {
		return entry.Hosts
	}
	secret, err := sdk.Get[*corev1.Secret](ctx, q.client, ing.Namespace, entry.SecretName)
	if err != nil && !apierrors.IsNotFound(err) {
		return entry.Hosts // The caller's own read reports the error.
	}
	hasCertificate := func(host string) bool {
		if err != nil {
			return false
		}
		leaf, _ := usableCertificate(secret, nil)
		return leaf == nil || isFor(leaf, host) // A broken certificate is a problem for every host.
	}
	for _, host := range entry.Hosts {
		if !isPrivate(host) || hasCertificate(host) {
			others = append(others, host)
			continue
		}
		q.Certificates = append(q.Certificates, Certificate{Hosts: []string{host}, State: "is the default certificate"})
		q.hintf("%s", publicname.Notice(host, entry.SecretName))
	}
	return others
}

// checkCertificate reports why clients reject a certificate, and returns its state. remedy is for an unusable certificate.
func (q *explainer) checkCertificate(secret *corev1.Secret, hosts []string, remedy string, now time.Time) string {
	leaf, fault := usableCertificate(secret, hosts)
	if fault != "" {
		q.problemf("the certificate in the Secret %s/%s %s: %s", secret.Namespace, secret.Name, fault, remedy)
		return fault
	}
	if c := routecheck.Certificate(q.qualified(secret.Namespace, secret.Name), leaf, now); c != nil {
		q.found(c, "")
		if c.Severity == finding.Failing {
			return c.Args.Detail
		}
	}
	until := leaf.NotAfter.UTC().Format(time.DateOnly)
	if bytes.Equal(leaf.RawIssuer, leaf.RawSubject) {
		return "is self-signed, valid until " + until
	}
	return fmt.Sprintf("is issued by %q, valid until %s", leaf.Issuer.CommonName, until)
}

// usableCertificate returns the certificate in a Secret, or why it cannot serve the hosts. The ingress controller warns
// of the same faults, but only after a change has reached it.
func usableCertificate(secret *corev1.Secret, hosts []string) (leaf *x509.Certificate, fault string) {
	pair, err := tls.X509KeyPair(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return nil, fmt.Sprintf("cannot be used (%v)", err)
	}
	leaf = pair.Leaf
	others := slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return isFor(leaf, host) })
	if len(others) > 0 {
		return nil, fmt.Sprintf("is for %q, not for %s", leaf.DNSNames[:min(len(leaf.DNSNames), maxNames)], strings.Join(others, ", "))
	}
	return leaf, ""
}

// isFor reports whether a certificate is valid for a host, or for some name under a wildcard.
func isFor(leaf *x509.Certificate, host string) bool {
	if leaf.VerifyHostname(host) == nil {
		return true
	}
	suffix, wildcard := strings.CutPrefix(host, "*")
	return wildcard && slices.ContainsFunc(leaf.DNSNames, func(name string) bool {
		return strings.HasSuffix(strings.ToLower(name), suffix)
	})
}
