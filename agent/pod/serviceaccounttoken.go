package pod

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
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
func (w *worker) Token(ctx context.Context, pod *corev1.Pod, p *corev1.ServiceAccountTokenProjection) (string, error) {
	kind := tokenKind{audience: p.Audience}
	if p.ExpirationSeconds != nil {
		kind.seconds = *p.ExpirationSeconds
	}
	known, ok := w.tokens[kind]
	now := time.Now().Round(0)
	if ok && known.fresh(now) && !w.m.outdated(signerOf(known.text)) {
		return known.text, nil
	}
	fresh, err := w.requestToken(ctx, pod, kind, now)
	if err != nil {
		if ok && now.Before(known.expire) {
			w.Log.Warn("service account token renewal failed", "serviceAccount", pod.Spec.ServiceAccountName, "error", err, "expires", known.expire)
			return known.text, nil
		}
		return "", fmt.Errorf("failed to fetch token: %w", err)
	}
	if w.tokens == nil {
		w.tokens = map[tokenKind]token{}
	}
	w.tokens[kind] = fresh
	return fresh.text, nil
}

func (w *worker) requestToken(ctx context.Context, pod *corev1.Pod, kind tokenKind, now time.Time) (token, error) {
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{
		BoundObjectRef: &authenticationv1.BoundObjectReference{APIVersion: "v1", Kind: "Pod", Name: pod.Name, UID: pod.UID},
	}}
	if kind.audience != "" {
		request.Spec.Audiences = []string{kind.audience}
	}
	if kind.seconds != 0 {
		request.Spec.ExpirationSeconds = &kind.seconds
	}
	response, err := callAPI(ctx, w.references, false, func(ctx context.Context) (*authenticationv1.TokenRequest, error) {
		return w.cfg.API.RequestToken(ctx, pod.Namespace, pod.Spec.ServiceAccountName, request)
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
func (m *Manager) outdated(signers ...string) bool {
	want := m.signer.Load()
	return want != nil && slices.ContainsFunc(signers, func(signer string) bool { return signer != *want })
}

// recordSigners is called after the pod's tokens were written to its volumes.
func (w *worker) recordSigners() {
	var signers []string
	for _, t := range w.tokens {
		signers = append(signers, signerOf(t.text))
	}
	w.signers.Store(&signers)
}

// tokensOutdated reports whether the pod's volumes hold a token that must be replaced.
func (w *worker) tokensOutdated() bool {
	signers := w.signers.Load()
	return signers != nil && w.m.outdated(*signers...)
}

// RenewTokens replaces the pods' tokens with tokens signed by keyID. Its error names a pod that still has an
// old token. Terminating pods keep their tokens.
func (m *Manager) RenewTokens(keyID string) error {
	m.signer.Store(&keyID)
	m.mu.Lock()
	workers := slices.Collect(maps.Values(m.workers))
	m.mu.Unlock()
	var stale []string
	for _, w := range workers {
		if pod := w.latest(); pod != nil && pod.DeletionTimestamp == nil && !w.finished.Load() && w.tokensOutdated() {
			stale = append(stale, pod.Namespace+"/"+pod.Name)
			w.poke()
		}
	}
	if len(stale) > 0 {
		return fmt.Errorf("pod %s has a token signed by the old key", slices.Min(stale))
	}
	return nil
}
