package webhookclient

import (
	"context"
	"fmt"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/security/access"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
)

// maxWaiters is how many requests may wait for one external service. They hold no seats, so this bounds what
// a hanging service can accumulate.
const maxWaiters = 400

// Waiters counts the requests that wait for one external service. The zero value is ready to use.
type Waiters struct {
	// The controller manager works for all namespaces, so users must not be able to use up its limit.
	controllers, others atomic.Int64
}

// Join counts the request in ctx as waiting and releases its seat. name identifies the service in the
// TooManyRequests error. Unless there is an error, leave must be called.
func (c *Waiters) Join(ctx context.Context, name string) (leave func(), err error) {
	waiting := &c.others
	if user, _ := access.UserFrom(ctx); user.Role() == accessv1.Role_ROLE_CONTROLLER_MANAGER {
		waiting = &c.controllers
	}
	if waiting.Add(1) > maxWaiters {
		waiting.Add(-1)
		return nil, apierrors.NewTooManyRequests(fmt.Sprintf("%d requests are already waiting for %s", maxWaiters, name), 1)
	}
	fairness.ReleaseSeat(ctx)
	return func() { waiting.Add(-1) }, nil
}
