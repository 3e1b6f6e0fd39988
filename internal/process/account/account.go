// Package account limits the memory that one user's API requests take on a server.
//
// Concurrency seats count requests, and assume that all requests are small. A request that is large, or that continues
// without a seat, is charged to its user's account in bytes. That user's large requests then wait or fail. The Work of
// all users also shares one limit, which one user cannot fill.
//
// A request takes its charges in the order Streams, Buffers, Work. It never waits for a charge while it holds the same or
// a later one, so requests cannot wait for each other.
package account

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/security/access"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
)

// Accounts are the accounts of one server. They are safe for concurrent use.
type Accounts struct {
	limits  Limits
	waiting func(context.Context)

	mu       sync.Mutex
	balances map[key]*balance // only those in use
}

// key names a balance. The server's own balance has no owner.
type key struct {
	owner string
	use   Use
}

// New returns empty accounts. waiting, if it is not nil, is called with a request's context before the request waits.
func New(limits Limits, waiting func(context.Context)) *Accounts {
	return &Accounts{limits: limits, waiting: waiting, balances: map[key]*balance{}}
}

// Charge is memory that a request has taken. The zero value is empty. A Charge is not safe for concurrent use.
type Charge struct {
	accounts    *Accounts
	own, server *balance
	bytes       int
}

// Release returns the memory, and empties the charge.
func (c *Charge) Release() {
	if c.accounts == nil {
		return
	}
	c.accounts.release(c.server, c.bytes)
	c.accounts.release(c.own, c.bytes)
	*c = Charge{}
}

// Bytes returns the size of the charge.
func (c *Charge) Bytes() int { return c.bytes }

// Try charges the user in ctx, or returns a TooManyRequests error if the account is full.
func (a *Accounts) Try(ctx context.Context, use Use, bytes int) (Charge, error) {
	return a.charge(ctx, use, bytes, func(k key, bytes int) (*balance, error) { return a.try(k, bytes) })
}

// Overdraw charges memory that is already allocated, even if the account is full.
func (a *Accounts) Overdraw(ctx context.Context, use Use, bytes int) Charge {
	charge, _ := a.charge(ctx, use, bytes, func(k key, bytes int) (*balance, error) { return a.overdraw(k, bytes), nil })
	return charge
}

// Take is Try, but waits for a full account. A request that is too small to count gets an empty charge.
func (a *Accounts) Take(ctx context.Context, use Use, bytes int) (Charge, error) {
	if !Counts(use, bytes) || ctx.Value(prepaidKey{}) != nil {
		return Charge{}, nil
	}
	deadline := time.Now().Add(a.limits.Wait)
	return a.charge(ctx, use, bytes, func(k key, bytes int) (*balance, error) { return a.take(ctx, k, bytes, deadline) })
}

type prepaidKey struct{}

// Prepaid returns the context of a request that has taken all the Buffers and Work that it needs. Take then charges nothing,
// because waiting for a charge while holding one could deadlock.
func Prepaid(ctx context.Context) context.Context { return context.WithValue(ctx, prepaidKey{}, true) }

// Raise replaces a charge with a larger one, as Take does. Call it only while the charge's memory is not in use.
func (a *Accounts) Raise(ctx context.Context, charge *Charge, use Use, bytes int) (err error) {
	if !Counts(use, bytes) || a.limits.clamp(use, bytes) <= charge.bytes {
		return nil
	}
	charge.Release()
	*charge, err = a.Take(ctx, use, bytes)
	return err
}

func (a *Accounts) charge(ctx context.Context, use Use, bytes int, add func(key, int) (*balance, error)) (Charge, error) {
	user, _ := access.UserFrom(ctx)
	if Exempt(user) {
		return Charge{}, nil
	}
	bytes = a.limits.clamp(use, bytes)
	own, err := add(key{ownerOf(user), use}, bytes)
	if err != nil {
		return Charge{}, err
	}
	charge := Charge{accounts: a, own: own, bytes: bytes}
	// Users must not delay a node's status updates, or an administrator who deletes their objects.
	if use != Work || user.Role() == accessv1.Role_ROLE_NODE || user.Role() == accessv1.Role_ROLE_ADMIN {
		return charge, nil
	}
	if charge.server, err = add(key{use: use}, bytes); err != nil {
		charge.Release()
	}
	return charge, err
}

// Exempt reports whether a user is part of the control plane, which has no account and bounds its own batches.
func Exempt(user access.User) bool {
	switch user.Role() {
	case accessv1.Role_ROLE_SERVER, accessv1.Role_ROLE_SCHEDULER, accessv1.Role_ROLE_CONTROLLER_MANAGER:
		return true
	}
	return false
}

// ownerOf returns the name of a user's account. The service accounts of a namespace share an account, because anyone
// who can edit the namespace can create more of them.
func ownerOf(user access.User) string {
	rest, isServiceAccount := strings.CutPrefix(user.Name, access.ServiceAccountPrefix)
	if !isServiceAccount {
		return "user " + user.Name
	}
	namespace, _, _ := strings.Cut(rest, ":")
	return "the service accounts of namespace " + namespace
}
