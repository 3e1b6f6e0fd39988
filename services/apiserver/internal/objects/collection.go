package objects

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Limits of one DeleteCollection transaction. Objects that terminate gracefully or have finalizers are
// rewritten, which counts towards the transaction's size.
const (
	collectionBatch = 500
	collectionBytes = 4 << 20
)

// batchOf returns how many items go into the next transaction, which is at least one.
func batchOf(items []Stored) int {
	n, bytes := 0, 0
	for n < min(len(items), collectionBatch) {
		bytes += items[n].protobufSize()
		if n > 0 && bytes > collectionBytes {
			break
		}
		n++
	}
	return n
}

// DeleteCollection deletes the selected objects and returns their last state. It works in batches, so an
// error leaves later objects in place. It requires the deletecollection permission, but not list or delete.
func (s *Service) DeleteCollection(ctx context.Context, t Target, lo ListOptions, o metav1.DeleteOptions) (Page, error) {
	sel, err := parseSelector(t.Kind, lo.LabelSelector, lo.FieldSelector) // CollectionWork covers the matching.
	if err != nil {
		return Page{}, err
	}
	if err := s.authorizeSelected(ctx, "deletecollection", t, sel); err != nil {
		return Page{}, err
	}
	if err := validateDelete(o); err != nil {
		return Page{}, err // also when there is nothing to delete
	}
	page, err := s.list(ctx, t, sel, lo)
	if err != nil {
		return Page{}, err
	}
	for left := page.Items; len(left) > 0; {
		n := batchOf(left)
		if err := s.deleteBatch(ctx, t, left[:n], o); err != nil {
			return Page{}, err
		}
		left = left[n:]
	}
	return page, nil
}

func (s *Service) deleteBatch(ctx context.Context, t Target, batch []Stored, o metav1.DeleteOptions) error {
	steps := make([]step, 0, len(batch))
	for _, item := range batch {
		one := t
		one.Namespace, one.Name = item.entry.Key.Namespace, item.entry.Key.Name
		meta, err := item.Meta()
		if err != nil {
			return err
		}
		st, err := s.deleteAllowed(ctx, one, withUID(o, meta.UID))
		if err != nil {
			return err
		}
		steps = append(steps, ignoreGone(st))
	}
	_, err := s.committer.commit(ctx, len(o.DryRun) > 0, steps...)
	return err
}

// withUID restricts the deletion to the listed object, not a newer one with the same name.
func withUID(o metav1.DeleteOptions, uid types.UID) metav1.DeleteOptions {
	if o.Preconditions == nil {
		o.Preconditions = &metav1.Preconditions{UID: &uid}
	}
	return o
}

// ignoreGone treats an object that another client deleted as deleted.
func ignoreGone(st step) step {
	return func(p *plan) (Outcome, error) {
		outcome, err := st(p)
		if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
			return Outcome{Gone: true, operation: -1}, nil
		}
		return outcome, err
	}
}
