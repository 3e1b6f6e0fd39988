package pod

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// issuer issues numbered tokens, unless it is unavailable.
type issuer struct {
	API
	issued int
	away   bool
	header string // the prefix of its tokens
}

func (i *issuer) RequestToken(_ context.Context, namespace, account string, r *authenticationv1.TokenRequest) (*authenticationv1.TokenRequest, error) {
	if i.away {
		return nil, errors.New("the API is unavailable")
	}
	i.issued++
	r.Status.Token = i.header + fmt.Sprintf("%s/%s#%d", namespace, account, i.issued)
	r.Status.ExpirationTimestamp = metav1.NewTime(time.Now().Add(time.Duration(*r.Spec.ExpirationSeconds) * time.Second))
	return r, nil
}

func TestTokensFollowTheSigningKey(t *testing.T) {
	by := func(key string) string {
		return base64.RawURLEncoding.EncodeToString([]byte(`{"kid":"`+key+`"}`)) + "."
	}
	api := &issuer{header: by("old")}
	m := New(Config{API: api, Dir: t.TempDir()})
	pod := &corev1.Pod{Namespace: "default", Name: "p", UID: "7"}
	m.Set(pod)
	w := m.lookUp("7")
	projection := &corev1.ServiceAccountTokenProjection{ExpirationSeconds: new(int64(3600))}
	write := func() {
		t.Helper()
		if _, err := w.objects.Token(t.Context(), pod, projection); err != nil {
			t.Fatal(err)
		}
		w.objects.Settle()
	}
	write()
	api.header, api.away = by("new"), true
	for _, when := range []string{"at first", "during an API outage"} {
		if m.RenewTokens("new") == nil {
			t.Errorf("%s, RenewTokens reports success", when)
		}
		write()
	}
	api.away = false
	write()
	write()
	if err := m.RenewTokens("new"); err != nil || api.issued != 2 {
		t.Errorf("%d tokens were issued, want 2: %v", api.issued, err)
	}
}
