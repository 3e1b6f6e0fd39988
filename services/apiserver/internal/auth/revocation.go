package auth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/security/access"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// credentialID is the key of the user's extra value that identifies the credential, and appears in the
	// audit log. OIDC issuers cannot set it, because their mappings may not use Kubernetes' domains.
	credentialID        = "authentication.kubernetes.io/credential-id"
	tokenIDPrefix       = "TokenID="
	certificateIDPrefix = "X509SHA256="
	// idLength is how many hex digits of a token's hash are its ID.
	idLength = 12
	// watchDelay is how long a call runs before its token is watched. Most calls have ended by then.
	watchDelay = time.Second
)

// ErrRevoked is the cause with which a call ends when its token is deleted.
var ErrRevoked = errors.New("the token was revoked or has expired")

// TokenID is the ID of a bearer token.
func TokenID(secret string) string { return tokenKey(secret).Name[:idLength] }

// List returns the bearer tokens, login codes and invitations in a view, by their keys. Some may have expired.
// It includes suspended invitations, which must be revocable because their creators can regain the permission.
func (t *Tokens) List(view state.View) (map[state.Key]*credentialv1.Token, error) {
	return t.list(view, func(grant) bool { return false })
}

// ListUnsuspended is List without the invitations whose creators have lost the permission.
func (t *Tokens) ListUnsuspended(view state.View) (map[state.Key]*credentialv1.Token, error) {
	return t.list(view, t.suspended)
}

func (t *Tokens) list(view state.View, omit func(grant) bool) (map[state.Key]*credentialv1.Token, error) {
	out := map[state.Key]*credentialv1.Token{}
	for entry := range view.List(TokenTable, "") {
		id := entry.Key.Name[:idLength]
		var g grant
		if err := json.Unmarshal(entry.Value(), &g); err != nil {
			return nil, fmt.Errorf("read token %s: %w", id, err)
		}
		if t.orphaned(view, g) || omit(g) {
			continue
		}
		token := &credentialv1.Token{
			Id: id, Kind: credentialv1.TokenKind_TOKEN_KIND_USER, Expires: timestamppb.New(g.Expires), User: g.User, Groups: g.Groups,
		}
		if g.isInvitation() {
			token.Kind, token.InvitedBy = credentialv1.TokenKind_TOKEN_KIND_INVITATION, g.Session.Inviter.Name
		} else if g.Session != nil {
			token.Kind = credentialv1.TokenKind_TOKEN_KIND_DASHBOARD
		}
		out[state.Key{Resource: TokenTable, Name: entry.Key.Name}] = token
	}
	return out, nil
}

// RevokeUser revokes a user's tokens, sessions and invitations, and the invitations that the user created. It reports
// whether there were any. Errors have a gRPC status.
func (t *Tokens) RevokeUser(ctx context.Context, name string) (found bool, _ error) {
	// The next round finds a password that was issued for an invitation during the previous round.
	for ; ; found = true {
		view, err := t.read(ctx)
		if err != nil {
			return found, err
		}
		deletions := deletionsOf(view, func(g grant) bool {
			return g.User == name || (g.isInvitation() && g.Session.Inviter.Name == name)
		})
		if len(deletions) == 0 {
			return found, nil
		}
		if err := t.commit(ctx, nil, deletions...); err != nil {
			return found, err
		}
	}
}

func deletionsOf(view state.View, selected func(grant) bool) (deletions []*storev1.Operation) {
	for entry, g := range grants(view) {
		if selected(g) {
			deletions = append(deletions, deletion(entry))
		}
	}
	return deletions
}

// While returns a context for the user's call that is cancelled with ErrRevoked when the user's bearer token
// is revoked. For other credentials it returns ctx. done must be called when the call has ended.
func (t *Tokens) While(ctx context.Context, user access.User) (_ context.Context, done func()) {
	id, ok := presentedTokenID(user)
	if !ok {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	ended := make(chan struct{})
	timer := time.AfterFunc(watchDelay, func() {
		defer close(ended)
		for valid := true; valid && ctx.Err() == nil; {
			valid = t.awaitChange(ctx, id)
		}
		cancel(ErrRevoked)
	})
	return ctx, func() {
		cancel(nil)
		if !timer.Stop() {
			<-ended
		}
	}
}

// presentedTokenID returns the ID of the caller's own token, ignoring impersonation.
func presentedTokenID(user access.User) (string, bool) {
	for user.By != nil {
		user = *user.By
	}
	if ids := user.Extra[credentialID]; len(ids) == 1 {
		return strings.CutPrefix(ids[0], tokenIDPrefix)
	}
	return "", false
}

// awaitChange returns false immediately if a token is revoked or has expired. Otherwise it waits until that may have changed.
func (t *Tokens) awaitChange(ctx context.Context, id string) bool {
	var rotated <-chan struct{}
	if t.pair != nil {
		_, rotated = t.pair.WatchCA()
	}
	view := t.replica.Store().View()
	g, ok := grantOf(findToken(view, id))
	if !ok || !t.valid(view, g) {
		return false
	}
	var group sync.WaitGroup
	defer group.Wait()
	ctx, stop := context.WithDeadline(ctx, g.Expires) // An expired password keeps its entry.
	defer stop()
	if g.Session != nil {
		group.Go(func() {
			select {
			case <-rotated:
				stop()
			case <-ctx.Done():
			}
		})
	}
	t.replica.Store().WaitChange(ctx, TokenTable, view.Revision())
	return true
}

// findToken returns a token's entry, or nil. It reads only one entry, because a hash sorts directly after the
// ID that is its prefix.
func findToken(view state.View, id string) (found *state.Entry) {
	view.ListAfter(TokenTable, "", state.Key{Resource: TokenTable, Name: id})(func(entry *state.Entry) bool {
		if strings.HasPrefix(entry.Key.Name, id) {
			found = entry
		}
		return false
	})
	return found
}
