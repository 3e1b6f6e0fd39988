package users

import (
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/musterhq/muster/internal/security/access"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	sessionv1 "github.com/musterhq/muster/proto/muster/session/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// ListUsers implements UserService. Anyone who may impersonate a user can already review that user's permissions.
func (s *Service) ListUsers(ctx context.Context, _ *sessionv1.ListUsersRequest) (*sessionv1.ListUsersResponse, error) {
	caller, _ := access.UserFrom(ctx)
	if !s.managesUsers(caller) {
		return nil, rpc.Refused(s.config.Authorizer.AuthorizeImpersonation(caller, ""))
	}
	view, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	all, err := s.users(view)
	if err != nil {
		return nil, err
	}
	response := &sessionv1.ListUsersResponse{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !isReserved(name) && s.config.Authorizer.AuthorizeImpersonation(caller, name) == nil {
			response.Users = append(response.Users, all[name])
		}
	}
	return response, nil
}

// directory has users by their names.
type directory map[string]*sessionv1.User

func (d directory) user(name string) *sessionv1.User {
	if d[name] == nil {
		d[name] = &sessionv1.User{Name: name, State: sessionv1.UserState_USER_STATE_NO_PASSWORD}
	}
	return d[name]
}

// users returns everyone who has a user token, an invitation or a binding.
func (s *Service) users(view state.View) (directory, error) {
	tokens, err := s.config.Tokens.ListUnsuspended(view)
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	bindings, err := bindingsIn(view)
	if err != nil {
		return nil, err
	}
	all := directory{}
	for _, token := range tokens {
		if token.GetKind() != credentialv1.TokenKind_TOKEN_KIND_DASHBOARD {
			addToken(all.user(token.GetUser()), token)
		}
	}
	for _, b := range bindings {
		for _, subject := range b.Subjects {
			if subject.Kind == rbacv1.UserKind {
				user := all.user(subject.Name)
				user.Roles = append(user.Roles, &sessionv1.RoleGrant{Role: b.RoleRef.Name, Namespace: b.Namespace, Custom: !b.isStandard()})
			}
		}
	}
	return all, nil
}

// addToken accounts for a user token or an invitation. The state with the highest number wins.
func addToken(user *sessionv1.User, token *credentialv1.Token) {
	expires := token.GetExpires().AsTime()
	var tokenState sessionv1.UserState
	switch {
	case !time.Now().Before(expires):
		tokenState = sessionv1.UserState_USER_STATE_EXPIRED
	case token.GetKind() == credentialv1.TokenKind_TOKEN_KIND_INVITATION:
		tokenState = sessionv1.UserState_USER_STATE_INVITED
		user.HasInvitation = true
	default:
		tokenState = sessionv1.UserState_USER_STATE_ACTIVE
		user.Groups = slices.Compact(slices.Sorted(slices.Values(append(user.Groups, token.GetGroups()...))))
	}
	if tokenState > user.GetState() || (tokenState == user.GetState() && expires.After(user.GetExpires().AsTime())) {
		user.State, user.Expires = tokenState, token.GetExpires()
	}
}
