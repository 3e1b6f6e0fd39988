package points

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// pollInterval is how often replacements are evaluated, while there are any.
const pollInterval = 500 * time.Millisecond

var errChanged = errors.New("the PVC or its restore changed concurrently")

// Run completes the in-place restores while this server is the leader, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	ctx = access.AsServer(ctx, s.Name, "")
	store := s.Replica.Store()
	for ctx.Err() == nil {
		view := store.View()
		if view.Count(table, "") == 0 {
			store.WaitChange(ctx, table, view.Revision())
			continue
		}
		for _, r := range replacements(view, "") {
			err := s.advance(ctx, r.Namespace, r.Claim.Name)
			if err != nil && !errors.Is(err, errChanged) && ctx.Err() == nil {
				s.Logger.Warn("in-place restore step failed", "volume", r.Namespace+"/"+r.Claim.Name, "error", err)
			}
		}
		wait.Sleep(ctx, pollInterval)
	}
	return nil
}

// advance performs the steps of a PVC's replacement until it has to wait.
func (s *Service) advance(ctx context.Context, namespace, name string) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for s.IsLeader() {
		view, err := s.Replica.Read(ctx)
		if err != nil {
			return err
		}
		r, ok := replacementOf(view, namespace, name)
		if !ok {
			return nil
		}
		next := decide(view, r, time.Now())
		if next.next == nil && !next.ended {
			return s.stopPods(ctx, next)
		}
		if next.trashes != nil && s.Trash.Retention(ctx, next.trashes) == 0 { // The restored data may have filled the disk.
			next = step{ended: true}
		}
		if err := s.commit(ctx, view, r, next); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) stopPods(ctx context.Context, next step) error {
	var errs []error
	for _, pod := range next.stop {
		options := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(pod.UID))}
		_, err := s.Objects.Delete(ctx, s.target(pods, pod.Namespace, pod.Name), options)
		if !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// commit writes a step in one transaction, which fails if one of its objects has changed since view.
func (s *Service) commit(ctx context.Context, view state.View, r replacement, next step) error {
	record := r.operation(storev1.Action_ACTION_DELETE)
	if !next.ended {
		record = next.next.put()
	}
	operations := []*storev1.Operation{record}
	var errs []error
	add := func(op *storev1.Operation, err error) {
		operations = append(operations, op)
		errs = append(errs, err)
	}
	for _, c := range next.claims {
		add(stored.Rewrite(view, claims, c))
	}
	for _, pv := range next.volumes {
		add(stored.Rewrite(view, volumes, pv))
	}
	if next.remove != nil {
		add(stored.Remove(view, claims, next.remove))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return s.apply(ctx, operations...)
}

func (s *Service) apply(ctx context.Context, operations ...*storev1.Operation) error {
	result, err := s.Replica.Apply(ctx, &storev1.Transaction{Operations: operations})
	if err == nil && result.GetFailedOperation() >= 0 {
		return errChanged
	}
	return err
}
