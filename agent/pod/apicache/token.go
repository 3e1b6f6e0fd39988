package apicache

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// A token is renewed after 80% of its lifetime, and at least once a day.
const (
	tokenRenewFraction = 0.8
	maxTokenAge        = 24 * time.Hour
	// tokenLeeway is the clock skew that the API server allows.
	tokenLeeway = time.Minute
)

// tokenKind is the cache key of a pod's tokens.
type tokenKind struct {
	audience string
	seconds  int64
}

// token is a cached service account token.
type token struct {
	text string
	// The times are on the wall clock, by which the token is verified.
	notBefore, renew, expire time.Time
}

// fresh reports whether the token needs no renewal. A token that was issued while a clock was ahead does.
func (t token) fresh(now time.Time) bool {
	return now.Before(t.renew) && !now.Add(tokenLeeway).Before(t.notBefore)
}

// Token implements volume.Source. A token that cannot be renewed is used until it expires.
func (c *Cache) Token(ctx context.Context, pod *corev1.Pod, p *corev1.ServiceAccountTokenProjection) (string, error) {
	kind := tokenKind{audience: p.Audience, seconds: ptr.Deref(p.ExpirationSeconds, 0)}
	known, ok := c.tokens[kind]
	now := time.Now().Round(0)
	if ok && known.fresh(now) && !c.outdated(signerOf(known.text)) {
		return known.text, nil
	}
	fresh, err := c.requestToken(ctx, pod, kind, now)
	if err != nil {
		if ok && now.Before(known.expire) {
			c.log.Warn("service account token renewal failed",
				"serviceAccount", pod.Spec.ServiceAccountName, "error", err, "expires", known.expire)
			return known.text, nil
		}
		return "", fmt.Errorf("failed to fetch token: %w", err)
	}
	c.tokens[kind] = fresh
	return fresh.text, nil
}

func (c *Cache) requestToken(ctx context.Context, pod *corev1.Pod, kind tokenKind, now time.Time) (token, error) {
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{
		BoundObjectRef: &authenticationv1.BoundObjectReference{APIVersion: "v1", Kind: "Pod", Name: pod.Name, UID: pod.UID},
	}}
	if kind.audience != "" {
		request.Spec.Audiences = []string{kind.audience}
	}
	if kind.seconds != 0 {
		request.Spec.ExpirationSeconds = &kind.seconds
	}
	response, err := callAPI(ctx, c, false, func(ctx context.Context) (*authenticationv1.TokenRequest, error) {
		return c.api.RequestToken(ctx, pod.Namespace, pod.Spec.ServiceAccountName, request)
	})
	if err != nil {
		return token{}, err
	}
	expire := response.Status.ExpirationTimestamp.Time
	life := min(time.Duration(float64(expire.Sub(now))*tokenRenewFraction), maxTokenAge)
	text := response.Status.Token
	notBefore := slices.MaxFunc([]time.Time{notBeforeOf(text), now}, time.Time.Compare) // Either clock may be ahead.
	return token{text: text, notBefore: notBefore, renew: now.Add(life), expire: expire}, nil
}

// notBeforeOf returns the start of a token's validity, or the Unix epoch.
func notBeforeOf(token string) time.Time {
	var claims struct {
		NotBefore int64 `json:"nbf"`
	}
	decodePart(token, 1, &claims)
	return time.Unix(claims.NotBefore, 0)
}

// decodePart decodes the header (0) or the claims (1) of a JWT. It ignores a malformed token.
func decodePart(token string, index int, into any) {
	if parts := strings.Split(token, "."); index < len(parts) {
		text, _ := base64.RawURLEncoding.DecodeString(parts[index])
		_ = json.Unmarshal(text, into)
	}
}

// signerOf returns the ID of the key that signed a token, or "".
func signerOf(token string) string {
	var header struct {
		KeyID string `json:"kid"`
	}
	decodePart(token, 0, &header)
	return header.KeyID
}

// outdated reports whether any of the keys differs from the required signing key.
func (c *Cache) outdated(signers ...string) bool {
	want := c.signer.Load()
	return want != nil && slices.ContainsFunc(signers, func(signer string) bool { return signer != *want })
}

// TokensOutdated reports whether the pod's volumes hold a token that must be replaced.
func (c *Cache) TokensOutdated() bool {
	signers := c.signers.Load()
	return signers != nil && c.outdated(*signers...)
}
