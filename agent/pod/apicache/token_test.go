package apicache

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/pod/runstate"
)

// issuer issues numbered tokens, unless it is unavailable.
type issuer struct {
	API
	issued int
	asked  authenticationv1.TokenRequestSpec
	away   bool
}

func (i *issuer) RequestToken(_ context.Context, namespace, account string, r *authenticationv1.TokenRequest) (*authenticationv1.TokenRequest, error) {
	if i.away {
		return nil, errors.New("the API is unavailable")
	}
	i.issued++
	i.asked = r.Spec
	r.Status.Token = fmt.Sprintf("%s/%s#%d", namespace, account, i.issued)
	r.Status.ExpirationTimestamp = metav1.NewTime(time.Now().Add(time.Duration(*r.Spec.ExpirationSeconds) * time.Second))
	return r, nil
}

func TestTokensAreRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := &issuer{}
		c := New(runstate.Scope{Log: slog.New(slog.DiscardHandler)}, api, &atomic.Pointer[string]{})
		pod := &corev1.Pod{Namespace: "default", Name: "p", UID: "7", Spec: corev1.PodSpec{ServiceAccountName: "robot"}}
		seconds := int64(1000)
		callAPI := func(audience string) string {
			t.Helper()
			token, err := c.Token(t.Context(), pod, &corev1.ServiceAccountTokenProjection{Audience: audience, ExpirationSeconds: &seconds})
			if err != nil {
				return "refused"
			}
			return token
		}
		step := func(what, audience, want string) {
			t.Helper()
			if got := callAPI(audience); got != want {
				t.Errorf("%s: %s, want %s", what, got, want)
			}
		}
		step("at first", "", "default/robot#1")
		if ref := api.asked.BoundObjectRef; ref.Kind != "Pod" || ref.APIVersion != "v1" || ref.Name != "p" || ref.UID != "7" || api.asked.Audiences != nil {
			t.Errorf("asked for %+v", api.asked)
		}
		step("for another audience", "vault", "default/robot#2")
		time.Sleep(799 * time.Second)
		step("before four fifths of its life", "", "default/robot#1")
		api.away = true
		time.Sleep(2 * time.Second)
		step("that cannot be renewed", "", "default/robot#1")
		time.Sleep(200 * time.Second)
		step("that has expired", "", "refused")
		api.away = false
		step("again", "", "default/robot#3")
		seconds = 30 * 24 * 60 * 60
		step("for a month", "", "default/robot#4")
		time.Sleep(25 * time.Hour)
		step("a day later", "", "default/robot#5")
	})
}

func TestTokenFromTheFutureIsRenewed(t *testing.T) {
	now := time.Unix(1e9, 0)
	for ahead, want := range map[time.Duration]bool{0: true, 30 * time.Second: true, 72 * time.Hour: false} {
		claims := base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"nbf":%d}`, now.Add(ahead).Unix()))
		issued := token{notBefore: notBeforeOf("e30." + claims + ".signature"), renew: now.Add(maxTokenAge)}
		if issued.fresh(now) != want {
			t.Errorf("issued %v ahead: fresh is not %t", ahead, want)
		}
	}
}
