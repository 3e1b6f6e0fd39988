package auth

import (
	"crypto/rand"
	"crypto/sha256"
	"strings"
	"sync"

	"github.com/musterhq/muster/internal/security/access"
)

const delegationPrefix = "delegated-"

// delegations has users by the hashes of their delegated tokens.
type delegations struct {
	mu    sync.Mutex
	users map[[sha256.Size]byte]access.User
}

// Delegate returns a bearer token with which a child process acts as an authenticated user. Only this server accepts
// the token, and only until end is called.
func (a *Authenticator) Delegate(user access.User) (token string, end func()) {
	token = delegationPrefix + rand.Text()
	key := sha256.Sum256([]byte(token))
	d := &a.delegations
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.users == nil {
		d.users = map[[sha256.Size]byte]access.User{}
	}
	d.users[key] = user
	return token, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.users, key)
	}
}

func (d *delegations) user(token string) (access.User, bool) {
	if !strings.HasPrefix(token, delegationPrefix) {
		return access.User{}, false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	user, ok := d.users[sha256.Sum256([]byte(token))]
	return user, ok
}
