package oidc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/process/badflag"
	"github.com/musterhq/muster/internal/process/wait"
	sessionv1 "github.com/musterhq/muster/proto/muster/session/v1"

	"github.com/musterhq/muster/internal/userfile"
)

const (
	// maxExchanges limits the concurrent requests to one issuer's token endpoint.
	maxExchanges = 32
	// discoveryRetry is the same as the library's.
	discoveryRetry = 10 * time.Second
)

// endpoints is the part of a discovery document that a login needs.
type endpoints struct {
	Authorization string   `json:"authorization_endpoint"`
	Token         string   `json:"token_endpoint"`
	Scopes        []string `json:"scopes_supported"`
}

// interactive is false for an issuer of machines' tokens, such as a CI system.
func (e *endpoints) interactive() bool {
	return strings.HasPrefix(e.Authorization, "https://") && strings.HasPrefix(e.Token, "https://")
}

// discoverEndpoints reads the endpoints, which the library does not expose. It retries until ctx ends.
func (i *issuer) discoverEndpoints(ctx context.Context, logger *slog.Logger) {
	address := cmp.Or(i.config.Issuer.DiscoveryURL, strings.TrimSuffix(i.config.Issuer.URL, "/")+"/.well-known/openid-configuration")
	for ctx.Err() == nil {
		var found endpoints
		code, err := i.fetch(ctx, http.MethodGet, address, nil, &found)
		if err == nil && code == http.StatusOK {
			i.endpoints.Store(&found)
			return
		}
		logger.Debug("OIDC endpoint discovery failed", "issuer", i.config.Issuer.URL, "status", code, "error", err)
		wait.Sleep(ctx, discoveryRetry)
	}
}

// fetch decodes the JSON response to a request, and returns the HTTP status. A form holds secrets, so it is not
// sent on to the target of a redirect.
func (i *issuer) fetch(ctx context.Context, method, address string, form url.Values, into any) (int, error) {
	request, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(form.Encode()))
	if err != nil {
		return 0, err
	}
	request.Header.Set("Accept", "application/json")
	client := http.Client{Transport: bounded{i.transport}, Timeout: fetchTimeout}
	if form != nil {
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	response, err := client.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(into); err != nil {
		return response.StatusCode, fmt.Errorf("read response with status %d: %w", response.StatusCode, err)
	}
	return response.StatusCode, nil
}

// clientID is the first audience, because an ID token's audience is the client that requested it.
func (i *issuer) clientID() string { return i.config.Issuer.Audiences[0] }

// readSecrets reads the client secrets. Each login calls it, so that they can be rotated without a restart.
func readSecrets(setting *string, path string) (secrets map[string]string, err error) {
	content, name, err := read(secretsKey, setting, path)
	if err == nil && content != nil && userfile.Unmarshal(content, name, &secrets) != nil {
		// Other errors may quote a secret.
		_, syntax := userfile.Documents(content, name)
		err = errors.Join(errors.New("each line must have the form ISSUER_URL: SECRET, with each issuer once"), syntax)
	}
	switch {
	case err == nil:
		return secrets, nil
	case setting != nil:
		return nil, fmt.Errorf("%s: %w", secretsKey, err)
	}
	return nil, badflag.Errorf(secretsKey, "--%s %s: %w", secretsKey, path, err)
}

// Providers returns the discovered issuers at which a browser can log in, ordered by URL. It does not block.
func (s *Issuers) Providers() (out []*sessionv1.Provider) {
	issuers := s.current.Load().issuers
	for _, name := range slices.Sorted(maps.Keys(issuers)) {
		found := issuers[name].endpoints.Load()
		if found == nil || !found.interactive() {
			continue
		}
		address, err := url.Parse(found.Authorization)
		if err != nil {
			continue
		}
		scopes := []string{"openid"}
		for _, scope := range []string{"email", "profile", "groups", "offline_access"} {
			// Some providers reject unknown scopes, and only groups is not a standard one.
			if slices.Contains(found.Scopes, scope) || (len(found.Scopes) == 0 && scope != "groups") {
				scopes = append(scopes, scope)
			}
		}
		query := address.Query()
		query.Set("client_id", issuers[name].clientID())
		query.Set("response_type", "code")
		query.Set("scope", strings.Join(scopes, " "))
		if name == "https://accounts.google.com" { // Google has these parameters in place of offline_access.
			query.Set("access_type", "offline")
			query.Set("prompt", "consent")
		}
		address.RawQuery = query.Encode()
		out = append(out, &sessionv1.Provider{Issuer: name, AuthorizationUrl: address.String()})
	}
	return out
}

// Exchange trades an authorization code (RFC 7636) or a refresh token for an ID token. Errors have a gRPC status,
// which is Unavailable or ResourceExhausted if a retry may succeed.
func (s *Issuers) Exchange(ctx context.Context, r *sessionv1.LoginRequest) (*sessionv1.LoginResponse, error) {
	i := s.current.Load().issuers[r.GetIssuer()]
	if i == nil {
		return nil, status.Errorf(codes.InvalidArgument, "the issuer %.200q is not in the authentication configuration", r.GetIssuer())
	}
	secrets, err := readSecrets(s.config.Settings.Get().DashboardSecrets, s.config.SecretsFile)
	if err != nil {
		s.config.Logger.Error("reading the OIDC client secrets failed; "+
			"OIDC logins fail until you correct the file in dashboard-oidc-secrets", "file", s.config.SecretsFile, "error", err)
		return nil, status.Error(codes.Unavailable, "the server cannot read its OIDC client secrets")
	}
	secret := secrets[r.GetIssuer()]
	if r.GetRefreshToken() != "" {
		// The new ID token is verified when it is used. A failure here would lose the rotated refresh token.
		return i.exchange(ctx, secret, url.Values{"grant_type": {"refresh_token"}, "refresh_token": {r.GetRefreshToken()}})
	}
	if r.GetCodeVerifier() == "" || r.GetRedirectUri() == "" {
		return nil, status.Error(codes.InvalidArgument, "authorization_code needs code_verifier and redirect_uri")
	}
	response, err := i.exchange(ctx, secret, url.Values{
		"grant_type": {"authorization_code"}, "code": {r.GetAuthorizationCode()}, "code_verifier": {r.GetCodeVerifier()}, "redirect_uri": {r.GetRedirectUri()},
	})
	if err != nil {
		return nil, err
	}
	if _, err := i.verify(ctx, response.GetToken(), response.GetExpires().AsTime()); err != nil {
		return nil, status.Errorf(codes.Unauthenticated, "the cluster rejected the identity provider's token: %v", err)
	}
	return response, nil
}

func (i *issuer) exchange(ctx context.Context, secret string, form url.Values) (*sessionv1.LoginResponse, error) {
	found := i.endpoints.Load()
	if found == nil {
		return nil, status.Errorf(codes.Unavailable, "the server has not reached the identity provider %s yet", i.config.Issuer.URL)
	}
	if !found.interactive() {
		return nil, status.Errorf(codes.FailedPrecondition, "the issuer %s has no HTTPS endpoints for logging in", i.config.Issuer.URL)
	}
	defer i.exchanges.Add(-1)
	if i.exchanges.Add(1) > maxExchanges {
		return nil, status.Errorf(codes.ResourceExhausted, "%d logins are waiting for the identity provider: try again in a few seconds", maxExchanges)
	}
	var result struct {
		ID          string `json:"id_token"`
		Refresh     string `json:"refresh_token"`
		Error       string `json:"error"`
		Description string `json:"error_description"`
	}
	form.Set("client_id", i.clientID())
	if secret != "" {
		form.Set("client_secret", secret)
	}
	code, err := i.fetch(ctx, http.MethodPost, found.Token, form, &result)
	token, isJWT := peek(result.ID)
	switch {
	case err != nil:
		return nil, status.Errorf(codes.Unavailable, "the identity provider is not available: %v", err)
	case code >= http.StatusInternalServerError || code == http.StatusTooManyRequests || result.Error == "temporarily_unavailable":
		return nil, status.Errorf(codes.Unavailable, "the identity provider is not available: HTTP status %d", code)
	case code != http.StatusOK:
		return nil, status.Errorf(codes.Unauthenticated, "the identity provider rejected the login: %.300s", strings.TrimSpace(result.Error+" "+result.Description))
	case !isJWT:
		return nil, status.Error(codes.Unauthenticated, "the identity provider returned no ID token")
	}
	return &sessionv1.LoginResponse{Token: result.ID, RefreshToken: result.Refresh, Expires: timestamppb.New(token.expires())}, nil
}
