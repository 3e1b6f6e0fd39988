package auth

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/security/access"
	sessionv1 "github.com/musterhq/muster/proto/muster/session/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	invitationLife = 7 * 24 * time.Hour
	passwordLife   = 365 * 24 * time.Hour
	// keepExpired is how long the entry of an expired password or invitation shows that the user needs a new link.
	keepExpired = 90 * 24 * time.Hour
)

var (
	errInvitation   = status.Error(codes.Unauthenticated, "this link was already used, has expired or was revoked: ask an administrator for a new link")
	errPassword     = status.Error(codes.Unauthenticated, "the user name or the password is wrong, or the password has expired")
	errNotRenewable = status.Error(codes.PermissionDenied, "only a password from an invitation can be renewed: ask an administrator for a link")
	// This is not Unauthenticated, because the caller's session is valid.
	errCurrentPassword = status.Error(codes.PermissionDenied, "this is not your current password")
)

// inviter is the creator of an invitation.
type inviter struct {
	Name   string   `json:"name"`
	Groups []string `json:"groups,omitempty"`
}

// AuthorizeImpersonation returns nil if the caller may impersonate a user name, or Kubernetes' Forbidden error.
func (a *Authorizer) AuthorizeImpersonation(caller access.User, name string) error {
	return a.Authorize(part{Kind: "User", Name: name}.request(caller))
}

// suspended reports whether the creator of an invitation may not impersonate its user at present.
func (t *Tokens) suspended(g grant) bool {
	if !g.isInvitation() {
		return false
	}
	creator := g.Session.Inviter
	return t.authorizer.AuthorizeImpersonation(access.User{Name: creator.Name, Groups: creator.Groups}, g.User) != nil
}

// Invite creates an invitation that replaces the user's earlier one, and ends with the caller's user token. The caller
// must be allowed to impersonate the user. Invite calls prepare after its own checks, and stores nothing if prepare
// fails. Errors have a gRPC status.
func (t *Tokens) Invite(ctx context.Context, name string, prepare func(state.View) error) (*sessionv1.Invitation, error) {
	caller, _ := access.UserFrom(ctx)
	view, err := t.read(ctx)
	if err != nil {
		return nil, err
	}
	own := t.CredentialOf(view, caller)
	switch {
	case caller.By != nil:
		return nil, status.Error(codes.PermissionDenied, "an impersonated user cannot create an invitation: use that user's own credentials")
	case name == caller.Name && !own.Expires.IsZero() && !own.Renewable:
		return nil, status.Error(codes.PermissionDenied, "an administrator chose when your token expires, so you cannot extend it: ask an administrator for a link")
	}
	g := grant{User: name, Expires: time.Now().Add(invitationLife), Session: &session{
		Code: true, Parent: own.tokenID, CA: t.pair.Issuer(), Inviter: &inviter{Name: caller.Name, Groups: caller.Groups},
	}}
	if !own.Expires.IsZero() {
		g.Expires = instant.Earliest(g.Expires, own.Expires)
	}
	code, put, err := g.put()
	if err != nil || len(put.GetValue()) > maxSessionBytes {
		return nil, errSessionSize
	}
	if err := prepare(view); err != nil {
		return nil, err
	}
	replaced := deletionsOf(view, func(old grant) bool { return old.User == name && old.isInvitation() })
	if err := t.commit(ctx, nil, append(replaced, put)...); err != nil {
		return nil, err
	}
	return &sessionv1.Invitation{Code: code, Expires: timestamppb.New(g.Expires)}, nil
}

// DescribeInvitation returns what the holder of an invitation may know. Errors have a gRPC status.
func (t *Tokens) DescribeInvitation(ctx context.Context, code string) (*sessionv1.GetInvitationResponse, error) {
	view, err := t.read(ctx)
	if err != nil {
		return nil, err
	}
	_, g, ok := t.lookUp(view, code, grant.isInvitation)
	if !ok {
		return nil, errInvitation
	}
	return &sessionv1.GetInvitationResponse{User: g.User, InvitedBy: g.Session.Inviter.Name, Replaces: t.HasUserToken(view, g.User)}, nil
}

// HasUserToken reports whether a user has a valid user token.
func (t *Tokens) HasUserToken(view state.View, name string) bool {
	for _, g := range grants(view) {
		if g.User == name && g.isUserToken() && t.valid(view, g) {
			return true
		}
	}
	return false
}

// AcceptInvitation exchanges an invitation for a password, which replaces the user's tokens and other invitations.
// Errors have a gRPC status.
func (t *Tokens) AcceptInvitation(ctx context.Context, code string) (*sessionv1.Password, error) {
	for {
		view, err := t.read(ctx)
		if err != nil {
			return nil, err
		}
		_, g, ok := t.lookUp(view, code, grant.isInvitation)
		if !ok {
			return nil, errInvitation
		}
		var replaced []*storev1.Operation
		for entry, old := range grants(view) {
			if old.User == g.User && (old.isUserToken() || old.isInvitation()) {
				// A concurrent renewal must not let an old password escape.
				replaced = append(replaced, consumption(entry))
			}
		}
		password, err := t.issuePassword(ctx, g.User, replaced...)
		if status.Code(err) != codes.Aborted {
			return password, err
		}
	}
}

// RenewPassword replaces the password with which the caller logged in. Errors have a gRPC status.
func (t *Tokens) RenewPassword(ctx context.Context, current string) (*sessionv1.Password, error) {
	caller, _ := access.UserFrom(ctx)
	view, err := t.read(ctx)
	if err != nil {
		return nil, err
	}
	if !t.CredentialOf(view, caller).Renewable {
		return nil, errNotRenewable
	}
	entry, _, ok := t.lookUp(view, current, func(g grant) bool { return g.Password && g.User == caller.Name })
	if !ok {
		return nil, errCurrentPassword
	}
	return t.issuePassword(ctx, caller.Name, consumption(entry))
}

// issuePassword stores a new password. It returns the code Aborted if a replaced entry no longer exists.
func (t *Tokens) issuePassword(ctx context.Context, name string, replaced ...*storev1.Operation) (*sessionv1.Password, error) {
	g := grant{User: name, Expires: time.Now().Add(passwordLife), Password: true}
	token, put, err := g.put()
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	conflict := status.Error(codes.Aborted, "the password was replaced or revoked concurrently")
	if err := t.commit(ctx, conflict, append(replaced, put)...); err != nil {
		return nil, err
	}
	return &sessionv1.Password{User: name, Token: token, Expires: timestamppb.New(g.Expires)}, nil
}

func userTokenOf(name string) func(grant) bool {
	return func(g grant) bool { return g.isUserToken() && g.User == name }
}

// HasPassword reports whether this server knows the secret as a valid user token of the user. It does not block.
func (t *Tokens) HasPassword(name, secret string) bool {
	_, _, ok := t.lookUp(t.replica.Store().View(), secret, userTokenOf(name))
	return ok
}

// LogIn exchanges a user token for a session that ends with the token, and returns the session's token and expiry.
// Errors have a gRPC status.
func (t *Tokens) LogIn(ctx context.Context, name, secret string) (string, time.Time, error) {
	view, err := t.read(ctx)
	if err != nil {
		return "", time.Time{}, err
	}
	_, parent, ok := t.lookUp(view, secret, userTokenOf(name))
	if !ok {
		return "", time.Time{}, errPassword
	}
	until := instant.Earliest(parent.Expires, time.Now().Add(sessionLife))
	token, err := t.start(ctx, view, grant{
		User: name, Groups: parent.Groups, Expires: until, Session: &session{Until: until, Parent: TokenID(secret), CA: t.pair.Issuer()},
	})
	return token, until, err
}

// Credential is what a caller presented, or what started the caller's session.
type Credential struct {
	// Expires is set for a user token.
	Expires time.Time
	// Renewable is true for a password.
	Renewable     bool
	IsCertificate bool
	// tokenID is set for a user token.
	tokenID string
}

// CredentialOf returns a caller's credential. It is empty for an impersonated caller.
func (t *Tokens) CredentialOf(view state.View, caller access.User) Credential {
	if caller.By != nil {
		return Credential{}
	}
	id, ok := presentedTokenID(caller)
	if !ok {
		return Credential{IsCertificate: namesCertificate(caller.Extra)}
	}
	g, _ := grantOf(findToken(view, id))
	if g.Session != nil && g.Session.Parent == "" {
		return Credential{IsCertificate: namesCertificate(g.Extra)}
	}
	if g.Session != nil {
		id = g.Session.Parent
		g, _ = grantOf(findToken(view, id))
	}
	return Credential{Expires: g.Expires, Renewable: g.Password, tokenID: id}
}

func namesCertificate(extra map[string][]string) bool {
	return slices.ContainsFunc(extra[credentialID], func(id string) bool { return strings.HasPrefix(id, certificateIDPrefix) })
}
