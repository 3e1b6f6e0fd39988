// Package users implements UserService. There is no user record: package auth stores a user's tokens and invitation,
// and the roles are RBAC bindings, which this package writes as the caller.
package users

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	sessionv1 "github.com/musterhq/muster/proto/muster/session/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// maxNameBytes limits the name of an existing user, which an OIDC issuer may have chosen.
const maxNameBytes = 1024

// maxNewName limits the characters of a new user's name. In the pattern, that limit would cost megabytes.
const maxNewName = 100

var newName = regexp.MustCompile(`^[\pL\pN][\pL\pN._+@-]*$`)

// Config is what New needs.
type Config struct {
	Replica    auth.Replica
	Tokens     *auth.Tokens
	Authorizer *auth.Authorizer
	// API authorizes, admits, audits and records the writes of bindings.
	API    *rpc.Service
	Logger *slog.Logger
}

// Service implements UserService.
type Service struct {
	sessionv1.UnimplementedUserServiceServer

	config Config
}

// New returns a Service.
func New(config Config) *Service {
	config.Logger = config.Logger.With("component", "users")
	return &Service{config: config}
}

// Audited returns the attributes under which the audit log records a request that manages users.
func Audited(request any) auth.Request {
	as := auth.Request{Verb: "list", Resource: schema.GroupResource{Group: "muster.io", Resource: "users"}}
	if r, ok := request.(interface{ GetName() string }); ok {
		as.Name = fmt.Sprintf("%.253s", r.GetName())
	}
	switch request.(type) {
	case *sessionv1.InviteUserRequest, *sessionv1.ReinviteUserRequest:
		as.Verb, as.Resource.Resource = "create", "invitations"
	case *sessionv1.SetRolesRequest:
		as.Verb = "update"
	case *sessionv1.RemoveUserRequest:
		as.Verb = "delete"
	}
	return as
}

func isReserved(name string) bool {
	return strings.HasPrefix(name, "system:") || strings.HasPrefix(name, "muster:")
}

// authorize returns the caller, if the caller may manage a user. Anyone who holds a user's link can become that user.
func (s *Service) authorize(ctx context.Context, name string) (access.User, error) {
	caller, _ := access.UserFrom(ctx)
	switch {
	case name == "" || len(name) > maxNameBytes:
		return caller, status.Errorf(codes.InvalidArgument, "the user name must have 1 to %d bytes", maxNameBytes)
	case isReserved(name):
		return caller, status.Error(codes.InvalidArgument, "user names that begin with system: or muster: are reserved")
	}
	return caller, rpc.Refused(s.config.Authorizer.AuthorizeImpersonation(caller, name))
}

// prepareChange authorizes a change that can lock the user out, and returns the caller and a current view.
func (s *Service) prepareChange(ctx context.Context, name string, confirmSelf bool) (access.User, state.View, error) {
	caller, err := s.authorize(ctx, name)
	if err != nil {
		return caller, state.View{}, err
	}
	if name == caller.Name && !confirmSelf {
		return caller, state.View{}, status.Error(codes.FailedPrecondition, "this would change your own access: set confirm_self to proceed")
	}
	view, err := s.read(ctx)
	return caller, view, err
}

func (s *Service) read(ctx context.Context) (state.View, error) {
	view, err := s.config.Replica.Read(ctx)
	if err != nil {
		return view, status.Error(codes.Unavailable, err.Error())
	}
	return view, nil
}

func notFound(name string) error { return status.Errorf(codes.NotFound, "there is no user %q", name) }

// expect returns an error unless a user exists, or does not exist, as wanted.
func (s *Service) expect(view state.View, name string, exists bool) error {
	all, err := s.users(view)
	switch {
	case err != nil:
		return err
	case exists && all[name] == nil:
		return notFound(name)
	case !exists && all[name] != nil:
		return status.Errorf(codes.AlreadyExists, "the user %q already has a role or a token: create a new link for that user, or choose another name", name)
	}
	return nil
}

// InviteUser implements UserService. If the server stops between the two writes, the user is listed without a password.
func (s *Service) InviteUser(ctx context.Context, r *sessionv1.InviteUserRequest) (*sessionv1.InviteUserResponse, error) {
	name := r.GetName()
	caller, err := s.authorize(ctx, name)
	if err != nil {
		return nil, err
	}
	invitation, err := s.invite(ctx, name, func(view state.View) error {
		if name != caller.Name || !s.needsPassword(view, caller) {
			if err := s.checkNewUser(view, name); err != nil {
				return err
			}
		}
		return s.setRoles(ctx, view, name, r.GetRoles())
	})
	if err != nil {
		return nil, err
	}
	return &sessionv1.InviteUserResponse{Invitation: invitation}, nil
}

func (s *Service) checkNewUser(view state.View, name string) error {
	switch {
	case !newName.MatchString(name) || utf8.RuneCountInString(name) > maxNewName:
		return status.Error(codes.InvalidArgument, "a user name begins with a letter or a digit, and has at most 100 letters, digits and the characters . _ - + @")
	case name == pki.AdminIdentity().User:
		return status.Errorf(codes.InvalidArgument, "the name %s is reserved for the administrator's certificate", name)
	}
	return s.expect(view, name, false)
}

// ReinviteUser implements UserService.
func (s *Service) ReinviteUser(ctx context.Context, r *sessionv1.ReinviteUserRequest) (*sessionv1.ReinviteUserResponse, error) {
	name := r.GetName()
	if _, err := s.authorize(ctx, name); err != nil {
		return nil, err
	}
	invitation, err := s.invite(ctx, name, func(view state.View) error { return s.expect(view, name, true) })
	if err != nil {
		return nil, err
	}
	return &sessionv1.ReinviteUserResponse{Invitation: invitation}, nil
}

func (s *Service) invite(ctx context.Context, name string, prepare func(state.View) error) (*sessionv1.Invitation, error) {
	invitation, err := s.config.Tokens.Invite(ctx, name, prepare)
	if err != nil {
		return nil, err
	}
	caller, _ := access.UserFrom(ctx)
	s.config.Logger.Info("invitation created", "user", name, "invitation", auth.TokenID(invitation.GetCode()), "by", caller.Name)
	return invitation, nil
}

// SetRoles implements UserService.
func (s *Service) SetRoles(ctx context.Context, r *sessionv1.SetRolesRequest) (*sessionv1.SetRolesResponse, error) {
	_, view, err := s.prepareChange(ctx, r.GetName(), r.GetConfirmSelf())
	if err != nil {
		return nil, err
	}
	if err := s.expect(view, r.GetName(), true); err != nil {
		return nil, err
	}
	if err := s.setRoles(ctx, view, r.GetName(), r.GetRoles()); err != nil {
		return nil, err
	}
	return &sessionv1.SetRolesResponse{}, nil
}

// RemoveUser implements UserService. The bindings come first, because only their writes can be denied. If the server
// stops after them, the user is still listed, and can be removed again.
func (s *Service) RemoveUser(ctx context.Context, r *sessionv1.RemoveUserRequest) (*sessionv1.RemoveUserResponse, error) {
	name := r.GetName()
	caller, view, err := s.prepareChange(ctx, name, r.GetConfirmSelf())
	if err != nil {
		return nil, err
	}
	hadRoles, err := s.removeRoles(ctx, view, name)
	if err != nil {
		return nil, err
	}
	hadTokens, err := s.config.Tokens.RevokeUser(ctx, name)
	if err != nil {
		return nil, err
	}
	if !hadRoles && !hadTokens {
		return nil, notFound(name)
	}
	s.config.Logger.Info("user removed", "user", name, "by", caller.Name)
	return &sessionv1.RemoveUserResponse{}, nil
}
