package serviceaccount

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// leeway is the allowed clock skew, and how long a token outlives the deletion timestamp of a bound object.
const leeway = time.Minute

var errInvalidated = errors.New("service account token has been invalidated")

// Recognizes reports whether a bearer token may be a service account token: a JWT that names a key or an issuer of
// this cluster. The key identifies the tokens of a former issuer, and of an issuer from the settings.
func (t *Tokens) Recognizes(token string) bool {
	if t.known.tokens.Contains(token) {
		return true
	}
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return false
	}
	var header struct {
		KeyID string `json:"kid"`
	}
	var payload struct {
		Issuer string `json:"iss"`
	}
	if !decodePart(parts[0], &header) || !decodePart(parts[1], &payload) {
		return false
	}
	_, ownKey := t.Keys().byID[header.KeyID]
	return ownKey || payload.Issuer == legacyIssuer || payload.Issuer == t.config.BuiltIn || slices.Contains(t.config.Issuers, payload.Issuer)
}

// decodePart decodes the header or the payload of a JWT without verifying it.
func decodePart(part string, into any) bool {
	text, err := base64.RawURLEncoding.DecodeString(part)
	return err == nil && json.Unmarshal(text, into) == nil
}

// Verify returns the token's user, and the audiences for which the token is valid, of which there must be at
// least one. No audiences stand for the API. If a bound object is missing locally, it retries with a linearizable read.
func (t *Tokens) Verify(ctx context.Context, token string, audiences []string) (access.User, []string, error) {
	c, err := t.read(token)
	if err != nil {
		return access.User{}, nil, err
	}
	now := t.config.Now()
	if err := c.checkExpiry(now); err != nil {
		return access.User{}, nil, err
	}
	matched, err := t.matchAudiences(c, audiences)
	if err != nil {
		return access.User{}, nil, err
	}
	if err := t.checkBoundObjects(ctx, c, token, now); err != nil {
		return access.User{}, nil, err
	}
	return c.user, matched, nil
}

// matchAudiences returns the wanted audiences that the token has. A token that was issued for the API stays valid for
// the API when the API's audiences change, but never becomes valid for an audience that a caller names.
func (t *Tokens) matchAudiences(c *verified, wanted []string) ([]string, error) {
	forAPI := len(wanted) == 0
	if forAPI {
		wanted = t.Audiences()
	}
	matched := slices.DeleteFunc(slices.Clone(c.audiences(t.Audiences())), func(a string) bool { return !slices.Contains(wanted, a) })
	switch {
	case len(matched) > 0:
		return matched, nil
	case forAPI && c.Audience.Contains(t.config.BuiltIn), forAPI && c.Muster != nil && c.Muster.API:
		return wanted, nil
	}
	return nil, fmt.Errorf("token audiences %q is invalid for the target audiences %q", c.Audience, wanted)
}

// Signed reports whether this cluster signed a token, regardless of its bound objects.
func (t *Tokens) Signed(token string) bool {
	_, err := t.read(token)
	return err == nil
}

// Outdated reports whether a token was signed by a key of this cluster that no longer signs.
func (t *Tokens) Outdated(token string) bool {
	c, err := t.read(token)
	return err == nil && c.signer != c.keys.signerID
}

// read verifies a token's signature and returns its claims. The result is cached.
func (t *Tokens) read(token string) (*verified, error) {
	keys := t.Keys()
	if c, ok := t.known.tokens.Get(token); ok && c.keys == keys {
		return c, nil
	}
	parsed, err := jwt.ParseSigned(token, algorithms)
	if err != nil {
		return nil, fmt.Errorf("read service account token: %w", err)
	}
	c := &verified{keys: keys}
	if err := keys.open(parsed, c); err != nil {
		return nil, err
	}
	if c.Issuer == legacyIssuer { // The signature proves that any other issuer is, or was, this cluster.
		c.Kubernetes = c.Legacy.bound()
	}
	if c.Subject != username(c.Kubernetes.Namespace, c.Kubernetes.Account.Name) {
		return nil, fmt.Errorf("sub claim %q does not match its service account", c.Subject)
	}
	c.user = c.userOf()
	t.known.tokens.Add(token, c)
	return c, nil
}

// open verifies the signature with the key that the token names, or else with every key.
func (k *Keys) open(token *jwt.JSONWebToken, into *verified) error {
	for _, header := range token.Headers {
		if key, ok := k.byID[header.KeyID]; ok {
			into.signer = key.KeyID
			return token.Claims(key, into)
		}
	}
	for _, key := range k.byID {
		if token.Claims(key, into) == nil {
			into.signer = key.KeyID
			return nil
		}
	}
	return errors.New("service account token is not signed by a key of this cluster")
}

// verified are claims with a valid signature.
type verified struct {
	claims
	Legacy legacy

	user   access.User
	keys   *Keys  // that it was verified by
	signer string // the ID of one of them
}

// UnmarshalJSON reads the claims of both forms of tokens.
func (c *verified) UnmarshalJSON(text []byte) error {
	if err := json.Unmarshal(text, &c.claims); err != nil {
		return err
	}
	return json.Unmarshal(text, &c.Legacy)
}

func (c *verified) audiences(ours []string) []string {
	if c.Issuer == legacyIssuer {
		return ours // A legacy token has no audiences.
	}
	return c.Audience
}

func (c *claims) checkExpiry(now time.Time) error {
	switch err := c.ValidateWithLeeway(jwt.Expected{Time: now}, leeway); {
	case errors.Is(err, jwt.ErrExpired):
		return errors.New("service account token has expired")
	case errors.Is(err, jwt.ErrNotValidYet):
		return errors.New("service account token is not valid yet")
	default:
		return err
	}
}

// checkBoundObjects verifies that all objects that the token is bound to still exist.
func (t *Tokens) checkBoundObjects(ctx context.Context, c *verified, token string, now time.Time) error {
	err := c.check(objects{t.known, t.config.Replica.Store().View(), now}, token)
	if err == nil {
		return nil
	}
	view, readErr := t.config.Replica.Read(ctx)
	if readErr != nil {
		return fmt.Errorf("verify service account token: %w", readErr)
	}
	return c.check(objects{t.known, view, now}, token)
}

func (c *verified) check(in objects, token string) error {
	if err := c.Kubernetes.check(in); err != nil || c.Issuer != legacyIssuer {
		return err
	}
	return c.Legacy.check(in, token)
}

// objects looks up objects in a view at a given time.
type objects struct {
	known *cache
	view  state.View
	now   time.Time
}

func (b *bound) check(in objects) error {
	account, ok := in.known.meta(in.view, "serviceaccounts", b.Namespace, b.Account.Name)
	if !ok {
		return fmt.Errorf("serviceaccounts %q not found", b.Account.Name)
	}
	if gone(account, in.now) {
		return fmt.Errorf("service account %s/%s has been deleted", b.Namespace, b.Account.Name)
	}
	if account.UID != b.Account.UID {
		return fmt.Errorf("service account UID (%s) does not match claim (%s)", account.UID, b.Account.UID)
	}
	if err := b.Secret.check(in, "secrets", "secret", b.Namespace); err != nil {
		return err
	}
	if err := b.Pod.check(in, "pods", "pod", b.Namespace); err != nil || b.Pod != nil {
		return err // A pod's node need not exist.
	}
	return b.Node.check(in, "nodes", "node", "")
}

// check verifies that the bound object still exists. A nil reference always passes.
func (r *ref) check(in objects, resource, kind, namespace string) error {
	if r == nil {
		return nil
	}
	meta, ok := in.known.meta(in.view, resource, namespace, r.Name)
	if !ok || gone(meta, in.now) {
		return errInvalidated
	}
	if meta.UID != r.UID {
		return fmt.Errorf("%s UID (%s) does not match service account %s ref claim (%s)", kind, meta.UID, kind, r.UID)
	}
	return nil
}

func gone(meta *metav1.ObjectMeta, now time.Time) bool {
	return meta.DeletionTimestamp != nil && meta.DeletionTimestamp.Time.Before(now.Add(-leeway))
}

// userOf returns the user that the claims identify.
func (c *verified) userOf() access.User {
	b := &c.Kubernetes
	user := access.User{
		Name: c.Subject, UID: string(b.Account.UID), Groups: append(access.ServiceAccountGroups(b.Namespace), access.Authenticated),
		Extra: map[string][]string{},
	}
	add := func(key, value string) {
		if value != "" {
			user.Extra["authentication.kubernetes.io/"+key] = []string{value}
		}
	}
	if c.ID != "" {
		add("credential-id", "JTI="+c.ID)
	}
	for name, r := range map[string]*ref{"pod": b.Pod, "node": b.Node} {
		if r != nil {
			add(name+"-name", r.Name)
			add(name+"-uid", string(r.UID))
		}
	}
	if len(user.Extra) == 0 {
		user.Extra = nil
	}
	return user
}
