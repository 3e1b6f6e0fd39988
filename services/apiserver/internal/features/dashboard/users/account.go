package users

import (
	"context"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/musterhq/muster/internal/security/access"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	sessionv1 "github.com/musterhq/muster/proto/muster/session/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/auth/rbac"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// GetAccount implements UserService. It reads the local state, so that it also works without a quorum.
func (s *Service) GetAccount(ctx context.Context, _ *sessionv1.GetAccountRequest) (*sessionv1.GetAccountResponse, error) {
	caller, _ := access.UserFrom(ctx)
	view := s.config.Replica.Store().View()
	credential := s.config.Tokens.CredentialOf(view, caller)
	account := &sessionv1.GetAccountResponse{
		Name: caller.Name, Renewable: credential.Renewable, NeedsPassword: s.needsPassword(view, caller), ManagesUsers: s.managesUsers(caller),
	}
	if !credential.Expires.IsZero() {
		account.TokenExpires = timestamppb.New(credential.Expires)
	}
	return account, nil
}

// needsPassword reports whether the caller is an administrator with a certificate and without a user token.
func (s *Service) needsPassword(view state.View, caller access.User) bool {
	return caller.Role() == accessv1.Role_ROLE_ADMIN && !isReserved(caller.Name) &&
		s.config.Tokens.CredentialOf(view, caller).IsCertificate && !s.config.Tokens.HasUserToken(view, caller.Name)
}

// managesUsers reports whether the caller may impersonate at least one user name.
func (s *Service) managesUsers(caller access.User) bool {
	if s.config.Authorizer.AuthorizeImpersonation(caller, "") == nil {
		return true
	}
	rules, _ := s.config.Authorizer.Roles().RulesFor(caller.Name, caller.Groups, "") // A missing role grants nothing.
	return slices.ContainsFunc(rules, func(rule rbacv1.PolicyRule) bool {
		rule.ResourceNames = nil
		return rbac.Allows(&rule, &rbac.Request{Verb: "impersonate", Resource: "users"})
	})
}

// RenewPassword implements UserService.
func (s *Service) RenewPassword(ctx context.Context, r *sessionv1.RenewPasswordRequest) (*sessionv1.RenewPasswordResponse, error) {
	password, err := s.config.Tokens.RenewPassword(ctx, r.GetPassword())
	if err != nil {
		return nil, err
	}
	s.config.Logger.Info("password renewed", "user", password.GetUser(), "token", auth.TokenID(password.GetToken()))
	return &sessionv1.RenewPasswordResponse{Password: password}, nil
}
