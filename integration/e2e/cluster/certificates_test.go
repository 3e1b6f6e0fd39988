//go:build e2e

package cluster_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/internal/testing/poll"
)

// certified prints its key, its certificate and the authority that it trusts.
const certified = `
apiVersion: v1
kind: Pod
metadata: {name: web, namespace: certified}
spec:
  restartPolicy: Never
  containers:
  - name: c
    image: busybox
    command: [cat, /tls/all.pem, /tls/ca.pem]
    volumeMounts: [{name: tls, mountPath: /tls}]
  volumes:
  - name: tls
    projected:
      sources:
      - podCertificate: {signerName: example.com/e2e, keyType: ECDSAP256, credentialBundlePath: all.pem, userAnnotations: {example.com/name: web.example}}
      - clusterTrustBundle: {signerName: example.com/e2e, labelSelector: {}, path: ca.pem}
`

// signer is a program of a user that gives pods certificates.
type signer struct {
	client kubernetes.Interface
	ca     *x509.Certificate
	key    ed25519.PrivateKey
}

func newSigner(t *testing.T) *signer {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", cluster.Kubeconfig())
	if err != nil {
		t.Fatal(err)
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	s := &signer{client: client, key: key, ca: &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "e2e"}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Minute), NotAfter: time.Now().Add(24 * time.Hour),
	}}
	der, err := x509.CreateCertificate(rand.Reader, s.ca, s.ca, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	if s.ca, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	return s
}

// answer issues what is asked for in the namespace, and tells how much that was.
func (s *signer) answer(ctx context.Context, namespace string) (int, error) {
	requests, err := s.client.CertificatesV1().PodCertificateRequests(namespace).List(ctx, metav1.ListOptions{FieldSelector: "spec.signerName=example.com/e2e"})
	if err != nil {
		return 0, err
	}
	for i := range requests.Items {
		r := &requests.Items[i]
		proof, err := x509.ParseCertificateRequest(r.Spec.StubPKCS10Request)
		if err != nil {
			return 0, err
		}
		begin := time.Now().Truncate(time.Second)
		der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
			SerialNumber: big.NewInt(2), NotBefore: begin, NotAfter: begin.Add(time.Hour), DNSNames: []string{r.Spec.UnverifiedUserAnnotations["example.com/name"]},
		}, s.ca, proof.PublicKey, s.key)
		if err != nil {
			return 0, err
		}
		from, renew, until := metav1.NewTime(begin), metav1.NewTime(begin.Add(30*time.Minute)), metav1.NewTime(begin.Add(time.Hour))
		r.Status = certificatesv1.PodCertificateRequestStatus{
			CertificateChain: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), NotBefore: &from, BeginRefreshAt: &renew, NotAfter: &until,
			Conditions: []metav1.Condition{{Type: certificatesv1.PodCertificateRequestConditionTypeIssued, Status: metav1.ConditionTrue, Reason: "Test", LastTransitionTime: from}},
		}
		if _, err := s.client.CertificatesV1().PodCertificateRequests(namespace).UpdateStatus(ctx, r, metav1.UpdateOptions{}); err != nil {
			return 0, err
		}
	}
	return len(requests.Items), nil
}

// TestPodCertificate has a signer give a pod a certificate, by which another pod could know it.
func TestPodCertificate(t *testing.T) {
	t.Parallel()
	s := newSigner(t)
	bundle := &certificatesv1.ClusterTrustBundle{Name: "example.com:e2e:one", Spec: certificatesv1.ClusterTrustBundleSpec{
		SignerName: "example.com/e2e", TrustBundle: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.ca.Raw})),
	}}
	if _, err := s.client.CertificatesV1().ClusterTrustBundles().Create(t.Context(), bundle, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.client.CertificatesV1().ClusterTrustBundles().Delete(contextOf(t), bundle.Name, metav1.DeleteOptions{}); err != nil {
			t.Error(err)
		}
	})
	kubectl(t, "create", "namespace", "certified")
	t.Cleanup(func() { deleteNamespace(t, "certified") })
	if _, err := apply(t, certified); err != nil {
		t.Fatal(err)
	}
	poll.NoError(t, func() error {
		n, err := s.answer(t.Context(), "certified")
		if n == 0 && err == nil {
			err = fmt.Errorf("nobody asked for a certificate")
		}
		return err
	})
	poll.NoError(t, func() error {
		if phase := kubectl(t, "-n", "certified", "get", "pod", "web", "-o", "jsonpath={.status.phase}"); phase != "Succeeded" {
			return fmt.Errorf("the pod is %s", phase)
		}
		return nil
	})
	printed := kubectl(t, "-n", "certified", "logs", "web")
	pair, err := tls.X509KeyPair([]byte(printed), []byte(printed))
	if err != nil {
		t.Fatalf("the pod has no key with its certificate: %v", err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(s.ca)
	if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: "web.example", KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}); err != nil {
		t.Errorf("the pod's certificate: %v", err)
	}
	if !strings.Contains(printed, bundle.Spec.TrustBundle) {
		t.Errorf("the pod does not find the signer's authority: %s", printed)
	}
}
