package serviceaccount

import (
	"time"

	"github.com/go-jose/go-jose/v4/jwt"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/musterhq/muster/internal/security/access"
)

// claims are a token's claims, with Kubernetes' names.
type claims struct {
	jwt.Claims
	Kubernetes bound    `json:"kubernetes.io"`
	Muster     *purpose `json:"muster.io,omitempty"`
}

// purpose records what a token's audiences meant when the token was issued.
type purpose struct {
	// API is true if a configured audience of the API was among them. The built-in audience needs no record.
	API bool `json:"api"`
}

// bound are the objects that must exist for a token to be valid.
type bound struct {
	Namespace string           `json:"namespace,omitempty"`
	Account   ref              `json:"serviceaccount"`
	Pod       *ref             `json:"pod,omitempty"`
	Secret    *ref             `json:"secret,omitempty"`
	Node      *ref             `json:"node,omitempty"`
	WarnAfter *jwt.NumericDate `json:"warnafter,omitempty"`
}

type ref struct {
	Name string    `json:"name,omitempty"`
	UID  types.UID `json:"uid,omitempty"`
}

func refOf(obj metav1.Object) *ref { return &ref{Name: obj.GetName(), UID: obj.GetUID()} }

func username(namespace, name string) string {
	return access.ServiceAccountPrefix + namespace + ":" + name
}

// A pod's token that is requested for exactly 3607 seconds comes from the automatic service account mount. As
// in Kubernetes, it is extended to a year so that programs that read it only once keep working, and its
// warnafter claim records the requested expiry.
const (
	projectedLifetime = 3607 * time.Second
	extendedLifetime  = 365 * 24 * time.Hour
)

// newClaims returns the claims of a token that is valid for life from now.
func newClaims(issuer string, account *corev1.ServiceAccount, audiences []string, now time.Time, life time.Duration) *claims {
	return &claims{
		Issuer: issuer, Subject: username(account.Namespace, account.Name), Audience: audiences,
		IssuedAt: jwt.NewNumericDate(now), NotBefore: jwt.NewNumericDate(now), Expiry: jwt.NewNumericDate(now.Add(life)),
		ID:         string(uuid.NewUUID()),
		Kubernetes: bound{Namespace: account.Namespace, Account: *refOf(account)},
	}
}
