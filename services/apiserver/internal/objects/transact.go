package objects

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// maxTransactionOperations limits one transaction.
const maxTransactionOperations = 1000

// Change is one operation of a transaction; exactly one of Create, Update,
// Patch and Delete is set.
type Change struct {
	Target Target
	Create registry.Object
	Update registry.Object
	// Raw is the encoding that Create or Update was decoded from, if available. The object is then modified
	// in place, and the caller must not use it again.
	Raw    []byte
	Patch  *Patch
	Delete *metav1.DeleteOptions
	// Manager is the field manager; empty means the context's.
	Manager string
	// DryRun returns what would be stored, without storing it.
	DryRun bool
	// Later decodes the change after the earlier changes are planned, with the kinds that they define. If it
	// is set, the other fields are empty.
	Later func(kinds *registry.Table) (Change, error)
}

// Transact applies all changes or none. Each change sees the effects of the earlier ones. If one of several
// is rejected, the error is an OperationError.
func (s *Service) Transact(ctx context.Context, changes []Change, dryRun bool) ([]Outcome, error) {
	if len(changes) == 0 || len(changes) > maxTransactionOperations {
		return nil, apierrors.NewBadRequest(fmt.Sprintf("a transaction must have 1 to %d operations, got %d", maxTransactionOperations, len(changes)))
	}
	steps, kinds := make([]step, len(changes)), &transactionKinds{}
	defer s.drop(kinds)
	for i, c := range changes {
		var err error
		if steps[i], err = s.changeStep(ctx, kinds, c); err != nil {
			return nil, AtOperation(i, len(changes), err)
		}
	}
	outcomes, err := s.committer.commit(ctx, dryRun, steps...)
	for i := range outcomes {
		outcomes[i].Object = outcomes[i].Object.metadataFallback()
	}
	return outcomes, err
}

func (s *Service) changeStep(ctx context.Context, kinds *transactionKinds, c Change) (st step, err error) {
	defer panics.Recover(s.log, "preparing a change", &err)
	if c.Later != nil {
		return s.laterStep(ctx, kinds, c.Later), nil
	}
	if c.Manager != "" {
		ctx = WithManager(ctx, c.Manager)
	}
	switch {
	case c.Create != nil:
		return s.createStep(ctx, c.Target, c.Create, c.Raw)
	case c.Update != nil:
		return s.updateStep(ctx, c.Target, c.Update, c.Raw)
	case c.Patch != nil:
		return s.patchStep(ctx, c.Target, *c.Patch)
	case c.Delete != nil:
		return s.deleteStep(ctx, c.Target, *c.Delete)
	}
	return nil, apierrors.NewBadRequest("the operation is empty")
}
