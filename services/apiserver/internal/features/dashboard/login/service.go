// Package login implements SessionService, with which browsers log in to the dashboard. Package auth stores the
// sessions, and package oidc talks to the identity providers.
package login

import (
	"context"
	"log/slog"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/security/access"
	sessionv1 "github.com/musterhq/muster/proto/muster/session/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/auth/oidc"
)

// maxRequestBytes limits a Login request. Refresh tokens have a few KiB at most.
const maxRequestBytes = 32 << 10

var errRate = status.Error(codes.ResourceExhausted, "too many login attempts: try again in a few seconds")

// Config is what New needs.
type Config struct {
	Authenticator *auth.Authenticator
	Tokens        *auth.Tokens
	Issuers       *oidc.Issuers
	// URLs returns the dashboard's addresses, or none if the dashboard is disabled.
	URLs func() []string
	// Started is closed once URLs is final.
	Started <-chan struct{}
	Logger  *slog.Logger
}

// Service implements SessionService.
type Service struct {
	sessionv1.UnimplementedSessionServiceServer

	config Config
	// users limits new sessions and login codes, and sources the calls to identity providers.
	users, sources *limiter
	// failures limits the attempts with a code or a password that this server does not know. Valid attempts are
	// exempt, because all browsers behind a proxy share one limit.
	failures *limiter
}

// New returns a Service.
func New(config Config) *Service {
	config.Logger = config.Logger.With("component", "login")
	return &Service{
		config: config, users: newLimiter(callsPerSecond, callBurst), sources: newLimiter(callsPerSecond, callBurst),
		failures: newLimiter(failuresPerSecond, failureBurst),
	}
}

// CreateLoginCode implements SessionService.
func (s *Service) CreateLoginCode(ctx context.Context, _ *sessionv1.CreateLoginCodeRequest) (*sessionv1.CreateLoginCodeResponse, error) {
	select {
	case <-s.config.Started:
	case <-ctx.Done():
		return nil, status.Error(codes.Unavailable, "the server is still starting: try again in a few seconds")
	}
	urls := s.config.URLs()
	if len(urls) == 0 {
		return nil, errDisabled
	}
	user, _ := access.UserFrom(ctx)
	if !s.users.allow(user.Name) {
		return nil, errRate
	}
	code, until, err := s.config.Authenticator.CreateLoginCode(ctx)
	if err != nil {
		return nil, err
	}
	s.config.Logger.Info("dashboard login link created", "user", user.Name, "code", auth.TokenID(code))
	return &sessionv1.CreateLoginCodeResponse{Code: code, Urls: urls, SessionExpires: timestamppb.New(until)}, nil
}

var errDisabled = status.Error(codes.FailedPrecondition, "the dashboard is disabled on this server, or its port is in use: check dashboard-port in `muster settings`, and the server's log")

// GetLoginOptions implements SessionService. It reads only memory.
func (s *Service) GetLoginOptions(context.Context, *sessionv1.GetLoginOptionsRequest) (*sessionv1.GetLoginOptionsResponse, error) {
	if len(s.config.URLs()) == 0 {
		return nil, errDisabled
	}
	return &sessionv1.GetLoginOptionsResponse{Providers: s.config.Issuers.Providers()}, nil
}

// Login implements SessionService.
func (s *Service) Login(ctx context.Context, r *sessionv1.LoginRequest) (*sessionv1.LoginResponse, error) {
	code, given := r.GetLoginCode(), 0
	for _, secret := range []string{code, r.GetPassword(), r.GetAuthorizationCode(), r.GetRefreshToken()} {
		given += min(len(secret), 1)
	}
	switch {
	case given != 1:
		return nil, status.Error(codes.InvalidArgument, "specify exactly one of login_code, password, authorization_code and refresh_token")
	case proto.Size(r) > maxRequestBytes:
		return nil, status.Errorf(codes.InvalidArgument, "the request is larger than %d KiB", maxRequestBytes>>10)
	case code != "":
		return s.redeem(ctx, code)
	case r.GetPassword() != "":
		return s.logInWithPassword(ctx, r.GetUser(), r.GetPassword())
	case !s.sources.allow(source(ctx)):
		return nil, errRate
	case len(s.config.URLs()) == 0:
		return nil, errDisabled
	case !s.config.Issuers.Configured():
		return nil, status.Error(codes.FailedPrecondition, "OpenID Connect is not configured on this server")
	}
	return s.config.Issuers.Exchange(ctx, r)
}

// admitsCode applies the limit of failed attempts to a login code or an invitation.
func (s *Service) admitsCode(ctx context.Context, code string) bool {
	return s.config.Tokens.HasCode(code) || s.failures.allow(source(ctx))
}

func (s *Service) redeem(ctx context.Context, code string) (*sessionv1.LoginResponse, error) {
	if !s.admitsCode(ctx, code) {
		return nil, errRate
	}
	token, expires, err := s.config.Tokens.Redeem(ctx, code)
	if err != nil {
		return nil, err
	}
	s.config.Logger.Info("dashboard login link used", "code", auth.TokenID(code), "token", auth.TokenID(token), "source", source(ctx), "expires", expires.Format(time.RFC3339))
	return &sessionv1.LoginResponse{Token: token, Expires: timestamppb.New(expires)}, nil
}

// Logout implements SessionService.
func (s *Service) Logout(ctx context.Context, _ *sessionv1.LogoutRequest) (*sessionv1.LogoutResponse, error) {
	user, _ := access.UserFrom(ctx)
	if err := s.config.Tokens.EndSession(ctx, user); err != nil {
		return nil, err
	}
	return &sessionv1.LogoutResponse{}, nil
}
