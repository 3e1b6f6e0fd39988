package objects

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// requireEnrolled keeps a revoked node from registering. Its request may have been authenticated before the revocation,
// or by a server that lags, so the transaction itself depends on the node's enrollment.
func (p *plan) requireEnrolled(ctx context.Context, t Target) error {
	if t.Kind.Resource != "nodes" {
		return nil
	}
	user, _ := access.UserFrom(ctx)
	name := user.NodeName()
	if name == "" {
		return nil
	}
	record, err := enrollment.Get(p.View, enrollment.NodesTable, name)
	if err != nil {
		return apierrors.NewInternalError(err)
	}
	if record.Revoked {
		return apierrors.NewUnauthorized(join.ErrRevoked.Error())
	}
	key := state.Key{Resource: enrollment.NodesTable, Name: name}
	if entry, ok := p.View.Get(key); ok {
		p.Check(entry)
	} else {
		p.CheckAbsent(key)
	}
	return nil
}
