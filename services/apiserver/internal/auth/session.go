package auth

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	codeLife    = time.Minute
	sessionLife = 12 * time.Hour
	// The limits count login codes too. Administrators are exempt from maxSessions, so that other users
	// cannot lock them out.
	maxUserSessions = 100
	maxSessions     = 4000
	maxSessionBytes = 16 << 10
)

var (
	errLoginCode   = status.Error(codes.Unauthenticated, "this login link was already used, or has expired: run `muster dashboard` for a new link")
	errSessionSize = status.Errorf(codes.InvalidArgument, "your name, groups and attributes exceed a session's limit of %d KiB", maxSessionBytes>>10)
)

// session is the part of a grant that only dashboard tokens and their login codes have.
type session struct {
	// Code marks a login code, which is not a bearer token. Its token will expire at Until.
	Code  bool      `json:"code,omitempty"`
	Until time.Time `json:"until"`
	// Parent is the ID of the creator's token, if the cluster stores that token.
	Parent string `json:"parent,omitempty"`
	// CA is the pin of the CA that signed the creator's certificate, or else the server's.
	CA string `json:"ca"`
	// Inviter marks a code as an invitation, which is exchanged for a password instead of a session.
	Inviter *inviter `json:"inviter,omitempty"`
}

// WithSessions enables dashboard sessions and invitations, which end when pair stops trusting their CA. It returns t,
// and must be called before t is used.
func (t *Tokens) WithSessions(pair *pki.KeyPair, authorizer *Authorizer) *Tokens {
	t.pair, t.authorizer = pair, authorizer
	return t
}

// orphaned reports whether a session or an invitation has lost the credential that created it.
func (t *Tokens) orphaned(view state.View, g grant) bool {
	switch s := g.Session; {
	case s == nil:
		return false
	case t.pair == nil || !t.pair.Trusted().Has(s.CA):
		return true
	default:
		return s.Parent != "" && findToken(view, s.Parent) == nil
	}
}

// read returns a linearizable view. Its error has a gRPC status.
func (t *Tokens) read(ctx context.Context) (state.View, error) {
	view, err := t.replica.Read(ctx)
	if err != nil {
		return view, status.Error(codes.Unavailable, err.Error())
	}
	return view, nil
}

// CreateLoginCode returns a login code for the caller of an RPC, and when the code's session will end. Errors
// have a gRPC status.
func (a *Authenticator) CreateLoginCode(ctx context.Context) (string, time.Time, error) {
	t := a.config.Tokens
	user, _ := access.UserFrom(ctx)
	view, err := t.read(ctx)
	if err != nil {
		return "", time.Time{}, err
	}
	s, err := a.sessionOf(ctx, view, user)
	if err != nil {
		return "", time.Time{}, err
	}
	now := time.Now()
	s.Code, s.Until = true, instant.Earliest(s.Until, now.Add(sessionLife))
	code, err := t.start(ctx, view, grant{
		User: user.Name, Groups: user.Groups, UID: user.UID, Extra: user.Extra, Expires: instant.Earliest(s.Until, now.Add(codeLife)), Session: s,
	})
	return code, s.Until, err
}

// start stores a session or its login code within the limits, and returns the secret.
func (t *Tokens) start(ctx context.Context, view state.View, g grant) (string, error) {
	secret, put, err := g.put()
	if err != nil || len(put.GetValue()) > maxSessionBytes {
		return "", errSessionSize
	}
	evictions, err := t.evictions(view, authenticated(access.User{Name: g.User, Groups: g.Groups}))
	if err != nil {
		return "", err
	}
	return secret, t.commit(ctx, nil, append(evictions, put)...)
}

// sessionOf returns a session that is bound to the caller's credential, and lasts as long.
func (a *Authenticator) sessionOf(ctx context.Context, view state.View, user access.User) (*session, error) {
	pair := a.config.Tokens.pair
	if user.By != nil {
		return nil, status.Error(codes.PermissionDenied, "an impersonated user cannot create a login link: use that user's own kubeconfig")
	}
	if id, ok := presentedTokenID(user); ok {
		parent, ok := grantOf(findToken(view, id))
		if !ok {
			return nil, status.Error(codes.Unauthenticated, errToken.Error())
		}
		if parent.Session != nil {
			return nil, status.Error(codes.PermissionDenied, "a dashboard token cannot create a login link: use your kubeconfig")
		}
		return &session{Until: parent.Expires, Parent: id, CA: pair.Issuer()}, nil
	}
	if end, ok := a.oidcExpiry(ctx); ok {
		return &session{Until: end, CA: pair.Issuer()}, nil
	}
	if p, ok := peer.FromContext(ctx); ok && namesCertificate(user.Extra) {
		if info, ok := p.AuthInfo.(credentials.TLSInfo); ok && len(info.State.PeerCertificates) > 0 {
			leaf := info.State.PeerCertificates[0]
			ca, err := pair.Trusted().IssuerOf(leaf)
			if err != nil || time.Now().After(leaf.NotAfter) { // The connection may be older than either change.
				return nil, status.Error(codes.Unauthenticated, "your certificate has expired, or its CA is no longer trusted")
			}
			return &session{Until: leaf.NotAfter, CA: pki.PinOf(ca)}, nil
		}
	}
	// A session could not follow the objects to which a service account token is bound.
	return nil, status.Error(codes.PermissionDenied, "a service account cannot create a login link: paste its token on the dashboard's login page")
}

// evictions returns the deletions that leave space for one more session of a user, oldest session first.
func (t *Tokens) evictions(view state.View, user access.User) ([]*storev1.Operation, error) {
	var own []*state.Entry
	total := 0
	for entry, g := range grants(view) {
		if g.Session != nil && !g.isInvitation() {
			total++
			if g.User == user.Name {
				own = append(own, entry)
			}
		}
	}
	slices.SortFunc(own, func(a, b *state.Entry) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) })
	var out []*storev1.Operation
	for _, entry := range own[:max(0, len(own)+1-maxUserSessions)] {
		out = append(out, deletion(entry))
	}
	if total-len(out) >= maxSessions && !t.authorizer.IsClusterAdmin(user) {
		return nil, status.Errorf(codes.ResourceExhausted, "the cluster has reached its limit of %d dashboard sessions: an administrator can end sessions with `muster token revoke`", maxSessions)
	}
	return out, nil
}

// HasCode reports whether this server knows a valid login code or invitation. It does not block.
func (t *Tokens) HasCode(code string) bool {
	_, _, ok := t.lookUp(t.replica.Store().View(), code, grant.isCode)
	return ok
}

// Redeem exchanges a login code for a token, and returns the token's expiry. Errors have a gRPC status.
func (t *Tokens) Redeem(ctx context.Context, code string) (string, time.Time, error) {
	view, err := t.read(ctx)
	if err != nil {
		return "", time.Time{}, err
	}
	entry, g, ok := t.lookUp(view, code, grant.isLoginCode)
	if !ok {
		return "", time.Time{}, errLoginCode
	}
	g.Session.Code, g.Expires = false, g.Session.Until
	token, put, err := g.put()
	if err != nil {
		return "", time.Time{}, status.Error(codes.Internal, err.Error())
	}
	if err := t.commit(ctx, errLoginCode, consumption(entry), put); err != nil {
		return "", time.Time{}, err
	}
	return token, g.Expires, nil
}

// EndSession revokes the user's token if it is a dashboard token. Errors have a gRPC status.
func (t *Tokens) EndSession(ctx context.Context, user access.User) error {
	id, ok := presentedTokenID(user)
	if !ok {
		return nil
	}
	entry := findToken(t.replica.Store().View(), id)
	if g, ok := grantOf(entry); !ok || g.Session == nil {
		return nil
	}
	return t.commit(ctx, nil, deletion(entry))
}

// commit applies operations, and returns conflict if a precondition fails. The transaction's ID lets the replica
// retry it after a leader failover.
func (t *Tokens) commit(ctx context.Context, conflict error, operations ...*storev1.Operation) error {
	result, err := t.replica.Apply(ctx, &storev1.Transaction{Id: random(16), Operations: operations})
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	if result.GetFailedOperation() >= 0 {
		return conflict
	}
	return nil
}

func deletion(entry *state.Entry) *storev1.Operation {
	return &storev1.Operation{Key: &storev1.Key{Resource: TokenTable, Name: entry.Key.Name}, Action: storev1.Action_ACTION_DELETE}
}

// consumption is a deletion that succeeds in only one of several concurrent transactions.
func consumption(entry *state.Entry) *storev1.Operation {
	use := deletion(entry)
	use.Precondition = storev1.Precondition_PRECONDITION_PRESENT
	return use
}
