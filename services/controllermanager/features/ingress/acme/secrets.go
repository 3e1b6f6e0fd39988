package acme

import (
	"context"
	"crypto"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/issuer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/schedule"
)

const (
	// A certificate's Secret names its issuer and has a seal: a hash of its name and contents. Muster manages
	// the Secret only while the seal matches, so it never overwrites a copy or a user's certificate.
	issuerAnnotation = "muster.io/issuer"
	sealAnnotation   = "muster.io/seal"

	// subjectAnnotation names what a record or an account is for.
	subjectAnnotation = "muster.io/acme-for"
	recordPrefix      = "acme-order-"
	recordKey         = "record.json"
	accountKey        = "account.key"
)

// stateSecrets selects the records and accounts. Neither users nor proxies have access to them.
func stateSecrets() controller.Selection {
	return controller.Selection{Namespace: issuer.Namespace, FieldSelector: "type=" + string(ingressconfig.ACMESecretType)}
}

func newStateSecret(name, subject, key string, value []byte) *corev1.Secret {
	return &corev1.Secret{
		Namespace: issuer.Namespace, Name: name, Annotations: map[string]string{subjectAnnotation: subject},
		Type: ingressconfig.ACMESecretType, Data: map[string][]byte{key: value},
	}
}

func digest(parts ...any) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	return fmt.Sprintf("%x", sum[:16])
}

func recordName(key controller.Request) string { return recordPrefix + digest(key.Namespace, key.Name) }

// recorded returns the key of the certificate whose record a Secret is.
func recorded(s *corev1.Secret) (key controller.Request, ok bool) {
	key.Namespace, key.Name, _ = strings.Cut(s.Annotations[subjectAnnotation], "/")
	return key, s.Name == recordName(key)
}

// byRequester is the index of records by requestingNamespace.
const byRequester = "requesting namespace"

func requestingNamespace(s *corev1.Secret) []string {
	if key, ok := recorded(s); ok {
		return []string{key.Namespace}
	}
	return nil
}

// readRecord treats a missing or corrupt record as empty. That is safe, because a record only delays orders.
func readRecord(s *corev1.Secret) (r schedule.Record) {
	if s == nil || bounded.UnmarshalJSON(s.Data[recordKey], &r) != nil {
		return schedule.Record{}
	}
	return r
}

// recordOp writes a record. Orders for one certificate never run concurrently, so no update is lost.
func recordOp(key controller.Request, r schedule.Record, exists bool) (sdk.Operation, error) {
	data, err := json.Marshal(r)
	s := newStateSecret(recordName(key), key.Namespace+"/"+key.Name, recordKey, data)
	if exists {
		return sdk.UpdateOp(s), err
	}
	return sdk.CreateOp(s), err
}

func seal(s *corev1.Secret) string {
	return digest(s.Namespace, s.Name, s.Data[corev1.TLSCertKey], s.Data[corev1.TLSPrivateKeyKey])
}

var errForeign = errors.New("its contents were not written by Muster and will not be overwritten: to get a certificate, delete the Secret or use another name")

// current returns the certificate in a Secret, which may be nil. It fails unless Muster may write the Secret.
func current(s *corev1.Secret) (schedule.Current, error) {
	if s == nil {
		return schedule.Current{}, nil
	}
	block, _ := pem.Decode(s.Data[corev1.TLSCertKey])
	if s.Annotations[sealAnnotation] != seal(s) || s.Type != corev1.SecretTypeTLS || block == nil {
		return schedule.Current{}, errForeign
	}
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return schedule.Current{}, errForeign
	}
	if ptr.Deref(s.Immutable, false) {
		err = errors.New("it is immutable, so its certificate cannot be renewed: delete the Secret or use another name")
	}
	return schedule.Current{Issuer: s.Annotations[issuerAnnotation], Leaf: leaf}, err
}

// fillOp writes a certificate to the Secret have, or to a new Secret if have is nil. Other keys are kept.
func fillOp(key controller.Request, have *corev1.Secret, issuerName string, chain, private []byte) sdk.Operation {
	s := &corev1.Secret{Namespace: key.Namespace, Name: key.Name, Type: corev1.SecretTypeTLS, Data: map[string][]byte{}}
	if have != nil {
		s = have.DeepCopy()
	}
	s.Data[corev1.TLSCertKey], s.Data[corev1.TLSPrivateKeyKey] = chain, private
	metav1.SetMetaDataAnnotation(&s.ObjectMeta, issuerAnnotation, issuerName)
	metav1.SetMetaDataAnnotation(&s.ObjectMeta, sealAnnotation, seal(s))
	if have != nil {
		return sdk.UpdateOp(s)
	}
	return sdk.CreateOp(s)
}

// leafOf returns the leaf certificate of a chain, after checking that it matches the order.
func leafOf(chain, private []byte, hosts []string) (*x509.Certificate, error) {
	pair, err := tls.X509KeyPair(chain, private)
	if err != nil {
		return nil, fmt.Errorf("parse the issued certificate: %w", err)
	}
	for _, host := range hosts {
		if !slices.Contains(pair.Leaf.DNSNames, host) {
			return nil, fmt.Errorf("the issued certificate does not cover %s", host)
		}
	}
	return pair.Leaf, nil
}

func parseKey(text []byte) (crypto.Signer, error) {
	if block, _ := pem.Decode(text); block != nil {
		key, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
		if signer, ok := key.(crypto.Signer); ok {
			return signer, nil
		}
	}
	return nil, errors.New("no PKCS #8 private key found")
}

func accountName(i *issuer.Issuer, scope string) string {
	return "acme-account-" + digest(i.Directory, i.KeyID, scope)
}

// account returns the key of an ACME account. A new key is stored before it is used.
func account(ctx context.Context, client *sdk.Client, i *issuer.Issuer, scope string) (crypto.Signer, error) {
	name := accountName(i, scope)
	s, err := sdk.Get[*corev1.Secret](ctx, client, issuer.Namespace, name)
	if apierrors.IsNotFound(err) {
		var key []byte
		if key, err = pki.NewKey(); err == nil {
			s, err = sdk.Create(ctx, client, newStateSecret(name, strings.TrimSpace(i.Directory+" "+scope), accountKey, key))
		}
	}
	if apierrors.IsAlreadyExists(err) { // another order created it first
		s, err = sdk.Get[*corev1.Secret](ctx, client, issuer.Namespace, name)
	}
	if err != nil {
		return nil, fmt.Errorf("store the ACME account in Secret %s/%s: %w", issuer.Namespace, name, err)
	}
	key, err := parseKey(s.Data[accountKey])
	if err != nil {
		return nil, fmt.Errorf("an administrator must delete Secret %s/%s: %w", issuer.Namespace, name, err)
	}
	return key, nil
}
