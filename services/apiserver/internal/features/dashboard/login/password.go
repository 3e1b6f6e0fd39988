package login

import (
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	sessionv1 "github.com/musterhq/muster/proto/muster/session/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
)

// GetInvitation implements SessionService.
func (s *Service) GetInvitation(ctx context.Context, r *sessionv1.GetInvitationRequest) (*sessionv1.GetInvitationResponse, error) {
	if !s.admitsCode(ctx, r.GetCode()) {
		return nil, errRate
	}
	return s.config.Tokens.DescribeInvitation(ctx, r.GetCode())
}

// AcceptInvitation implements SessionService.
func (s *Service) AcceptInvitation(ctx context.Context, r *sessionv1.AcceptInvitationRequest) (*sessionv1.AcceptInvitationResponse, error) {
	if !s.admitsCode(ctx, r.GetCode()) {
		return nil, errRate
	}
	password, err := s.config.Tokens.AcceptInvitation(ctx, r.GetCode())
	if err != nil {
		return nil, err
	}
	s.config.Logger.Info("invitation accepted",
		"user", password.GetUser(), "invitation", auth.TokenID(r.GetCode()), "token", auth.TokenID(password.GetToken()), "source", source(ctx))
	return &sessionv1.AcceptInvitationResponse{Password: password}, nil
}

// logInWithPassword does not log a failure's user name, which may be a password in the wrong field.
func (s *Service) logInWithPassword(ctx context.Context, name, password string) (*sessionv1.LoginResponse, error) {
	limit, caller := s.failures, source(ctx)
	if s.config.Tokens.HasPassword(name, password) {
		limit, caller = s.users, name
	}
	if !limit.allow(caller) {
		return nil, errRate
	}
	token, expires, err := s.config.Tokens.LogIn(ctx, name, password)
	if err != nil {
		return nil, err
	}
	s.config.Logger.Info("dashboard login with a password", "user", name, "token", auth.TokenID(token), "source", source(ctx))
	return &sessionv1.LoginResponse{Token: token, Expires: timestamppb.New(expires)}, nil
}
