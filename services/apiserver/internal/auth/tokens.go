package auth

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"time"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// TokenTable stores bearer tokens by their hash, so that reading the state does not reveal them.
const TokenTable = "_bearers"

var errToken = errors.New("the token is unknown, was revoked or has expired")

// Replica is the replicated state that holds the tokens.
type Replica interface {
	Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error)
	Read(ctx context.Context) (state.View, error)
	Store() *state.Store
}

// grant is the identity and expiry of a token.
type grant struct {
	User    string              `json:"user"`
	Groups  []string            `json:"groups,omitempty"`
	UID     string              `json:"uid,omitempty"`
	Extra   map[string][]string `json:"extra,omitempty"`
	Expires time.Time           `json:"expires"`
	Session *session            `json:"session,omitempty"`
	// Password marks a user token that was issued for an invitation, and that its holder may renew.
	Password bool `json:"password,omitempty"`
}

// grantOf decodes an entry. It returns false if the entry is nil or corrupt.
func grantOf(entry *state.Entry) (g grant, ok bool) {
	ok = entry != nil && json.Unmarshal(entry.Value(), &g) == nil
	return g, ok
}

// isCode reports whether the grant is a login code or an invitation, which are not bearer tokens.
func (g grant) isCode() bool { return g.Session != nil && g.Session.Code }

func (g grant) isInvitation() bool { return g.isCode() && g.Session.Inviter != nil }

func (g grant) isLoginCode() bool { return g.isCode() && !g.isInvitation() }

func (g grant) isUserToken() bool { return g.Session == nil }

// keptUntil returns when the grant's entry is deleted.
func (g grant) keptUntil() time.Time {
	if g.Password || g.isInvitation() {
		return g.Expires.Add(keepExpired)
	}
	return g.Expires
}

// put returns a new secret, and the operation that stores the grant under the secret's hash.
func (g grant) put() (string, *storev1.Operation, error) {
	secret := base64.RawURLEncoding.EncodeToString(random(32))
	value, err := json.Marshal(g)
	return secret, &storev1.Operation{
		Key: &storev1.Key{Resource: TokenTable, Name: tokenKey(secret).Name}, Action: storev1.Action_ACTION_PUT,
		Value: value, ExpiresUnix: g.keptUntil().Unix() + 1,
	}, err
}

func random(bytes int) []byte {
	out := make([]byte, bytes)
	_, _ = rand.Read(out) // It never fails.
	return out
}

// Tokens issues and verifies bearer tokens.
type Tokens struct {
	replica Replica
	// These are nil without sessions.
	pair       *pki.KeyPair
	authorizer *Authorizer
}

// NewTokens returns Tokens over the replicated state.
func NewTokens(replica Replica) *Tokens { return &Tokens{replica: replica} }

func tokenKey(secret string) state.Key {
	sum := sha256.Sum256([]byte(secret))
	return state.Key{Resource: TokenTable, Name: hex.EncodeToString(sum[:])}
}

// Issue creates a token for a user that is valid for ttl.
func (t *Tokens) Issue(ctx context.Context, user access.User, ttl time.Duration) (string, error) {
	secret, put, err := grant{User: user.Name, Groups: user.Groups, Expires: time.Now().Add(ttl)}.put()
	if err == nil {
		_, err = t.replica.Apply(ctx, &storev1.Transaction{Id: random(16), Operations: []*storev1.Operation{put}})
	}
	if err != nil {
		return "", fmt.Errorf("issue token for %s: %w", user.Name, err)
	}
	return secret, nil
}

func (t *Tokens) valid(view state.View, g grant) bool {
	return time.Now().Before(g.Expires) && !t.orphaned(view, g) && !t.suspended(g)
}

// lookUp returns the entry and the grant of a secret, if the grant is valid and of the wanted kind.
func (t *Tokens) lookUp(view state.View, secret string, wanted func(grant) bool) (*state.Entry, grant, bool) {
	entry, _ := view.Get(tokenKey(secret))
	g, ok := grantOf(entry)
	return entry, g, ok && wanted(g) && t.valid(view, g)
}

// grants returns the entries of a view that are not corrupt.
func grants(view state.View) iter.Seq2[*state.Entry, grant] {
	return func(yield func(*state.Entry, grant) bool) {
		for entry := range view.List(TokenTable, "") {
			if g, ok := grantOf(entry); ok && !yield(entry, g) {
				return
			}
		}
	}
}

// verify returns the token's user. If the token is not in the local state, it retries with a linearizable
// read.
func (t *Tokens) verify(ctx context.Context, secret string) (_ access.User, err error) {
	view := t.replica.Store().View()
	entry, ok := view.Get(tokenKey(secret))
	if !ok {
		if view, err = t.replica.Read(ctx); err != nil {
			return access.User{}, fmt.Errorf("look up token: %w", err)
		}
		entry, _ = view.Get(tokenKey(secret))
	}
	g, ok := grantOf(entry)
	if !ok || g.isCode() || !t.valid(view, g) {
		return access.User{}, errToken
	}
	extra := map[string][]string{}
	maps.Copy(extra, g.Extra)
	extra[credentialID] = []string{tokenIDPrefix + entry.Key.Name[:idLength]}
	return access.User{Name: g.User, Groups: g.Groups, UID: g.UID, Extra: extra}, nil
}
