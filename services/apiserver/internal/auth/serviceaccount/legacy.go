package serviceaccount

import (
	"crypto/sha256"
	"encoding/hex"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// legacyIssuer is the issuer of legacy tokens, which are stored in Secrets and never expire.
const legacyIssuer = "kubernetes/serviceaccount"

// legacy are the claims of a legacy token.
type legacy struct {
	Namespace  string    `json:"kubernetes.io/serviceaccount/namespace,omitempty"`
	Account    string    `json:"kubernetes.io/serviceaccount/service-account.name,omitempty"`
	AccountUID types.UID `json:"kubernetes.io/serviceaccount/service-account.uid,omitempty"`
	Secret     string    `json:"kubernetes.io/serviceaccount/secret.name,omitempty"`
}

func (l legacy) bound() bound {
	return bound{Namespace: l.Namespace, Account: ref{l.Account, l.AccountUID}}
}

// FormerToken is the Secret annotation that holds the Digest of the token from before a key rotation. Copies
// of that token work until the old key is removed.
const FormerToken = "muster.io/former-token-sha256"

// Digest identifies a token without revealing it.
func Digest(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

// check verifies that the token is still in its Secret, or was until the key was rotated.
func (l legacy) check(in objects, token string) error {
	secret := new(corev1.Secret)
	err := find(in.view, "secrets", l.Namespace, l.Secret, secret)
	if err != nil || gone(&secret.ObjectMeta, in.now) {
		return errInvalidated
	}
	if string(secret.Data[corev1.ServiceAccountTokenKey]) != token && secret.Annotations[FormerToken] != Digest(token) {
		return errInvalidated
	}
	return nil
}

// legacyClaims are the registered and the private claims of a legacy token.
type legacyClaims struct {
	Issuer  string `json:"iss"`
	Subject string `json:"sub"`
	legacy
}

// IssueLegacy issues the token for a Secret of type kubernetes.io/service-account-token.
func (t *Tokens) IssueLegacy(account *corev1.ServiceAccount, secret *corev1.Secret) (string, error) {
	return t.sign(legacyClaims{
		Issuer: legacyIssuer, Subject: username(account.Namespace, account.Name),
		Namespace: account.Namespace, Account: account.Name, AccountUID: account.UID, Secret: secret.Name,
	})
}
