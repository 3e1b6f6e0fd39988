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

// checkRequestSize rejects an object or a patch that is too large to be worth decoding. Only gRPC can carry one.
func checkRequestSize(data []byte) error {
	if len(data) > replica.TransactionMax {
		return apierrors.NewRequestEntityTooLargeError(fmt.Sprintf("limit is %d", replica.TransactionMax))
	}
	return nil
}
