package objects

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

// maxObjectSize limits an encoded object to the transaction limit, minus space for the other operations.
const maxObjectSize = replica.TransactionMax - 64<<10

// encodeLimited encodes obj, and rejects it if it is too large. As in Kubernetes, it first drops the
// managed fields of such an object, unless server-side apply needs them.
func (t Target) encodeLimited(obj registry.Object) ([]byte, error) {
	value, err := encode(t.Kind, obj)
	if len(value) > maxObjectSize && !t.applied {
		obj.SetManagedFields(nil)
		value, err = encode(t.Kind, obj)
	}
	if len(value) > maxObjectSize {
		return nil, apierrors.NewRequestEntityTooLargeError(fmt.Sprintf("%s %q is too large: %d bytes, and the limit is %d", t.Kind.Resource, obj.GetName(), len(value), maxObjectSize))
	}
	return value, err
}

// checkCost applies the limits on objects to the value that a user's change stores. was is nil for a new object. The
// control plane can always change a stored object, so that it can finalize the object.
func (t Target) checkCost(ctx context.Context, obj registry.Object, value, was []byte) error {
	user, _ := access.UserFrom(ctx)
	exempt := account.Exempt(user)
	if exempt && was != nil {
		return nil
	}
	return codec.CheckStored(bounded.Encoded{Object: obj, Value: value, Headroom: exempt || t.Subresource != ""}, was)
}

// maxPlannedBytes bounds the objects of one transaction, which are in memory together even if they do not change.
const maxPlannedBytes = 128 << 20

func plannedTooLarge() error {
	return apierrors.NewRequestEntityTooLargeError(fmt.Sprintf(
		"the objects of the transaction exceed %d MiB in total: send fewer operations at once", maxPlannedBytes>>20))
}

// StoredSize returns the encoded size of the object that t names on this member, or 0. It does not read the object, so
// that a request can be charged before it takes any memory. A charge must not reveal an object, so the size is 0 for a
// caller who may not use the verb.
func (s *Service) StoredSize(ctx context.Context, verb string, t Target) int {
	e, ok := s.replica.Store().View().Get(t.key())
	if !ok || s.authorize(ctx, verb, t, nil) != nil {
		return 0
	}
	return e.Size()
}

// CollectionWork returns the charge for deleting any objects of a collection.
func (s *Service) CollectionWork(ctx context.Context, t Target) int {
	if s.authorize(ctx, "deletecollection", t, nil) != nil {
		return 0
	}
	work := 0
	for e := range s.replica.Store().View().List(t.Kind.StoreResource(), t.Namespace) {
		work += e.Size() * account.WorkPerByte
		if work >= account.MaxWork {
			break
		}
	}
	return work
}

// SelectorBytes returns the memory that selectors can take when they are parsed. The shortest requirement has two bytes.
func SelectorBytes(text string) int { return len(text) * 64 }

// checkRequestSize rejects an object or a patch that is too large to be worth decoding. Only gRPC can carry one.
func checkRequestSize(data []byte) error {
	if len(data) > replica.TransactionMax {
		return apierrors.NewRequestEntityTooLargeError(fmt.Sprintf("limit is %d", replica.TransactionMax))
	}
	return nil
}
