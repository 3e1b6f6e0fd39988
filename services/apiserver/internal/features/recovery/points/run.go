package points

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
)

const (
	// pollInterval is how often replacements are evaluated, while there are any.
	pollInterval = 500 * time.Millisecond
	// nodeTimeout keeps a node that does not respond from delaying the other replacements for long.
	nodeTimeout = 10 * time.Second
	// informAfter is when a replacement begins to show on its PVCs what it waits for.
	informAfter = time.Minute
)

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
		r := replacementOf(view, namespace, name)
		if r == nil {
			return nil
		}
		next := decide(view, r, s.ClusterID, time.Now())
		err = s.perform(ctx, next)
		if !next.changed && !next.ended {
			return err
		}
		operations, err := next.operations()
		if err != nil {
			return err
		}
		if err := s.apply(ctx, operations...); err != nil {
			return err
		}
	}
	return nil
}

// perform does the part of a step that is not a transaction, and adds its result to the step.
func (s *Service) perform(ctx context.Context, next *step) (err error) {
	switch {
	case next.releases: // The restored data may have filled the disk.
		next.release(func(pv *corev1.PersistentVolume) bool { return s.Trash.Retention(ctx, pv) > 0 })
	case next.call != nil:
		err = s.callNode(ctx, next)
	default:
		err = s.stopPods(ctx, next.stop)
	}
	isSlow := next.now.After(next.r.Deadline.Add(informAfter - copyTimeout))
	if next.waiting != "" && isSlow && !next.changed && next.r.Ended.IsZero() {
		next.inform(localvolume.Restoring{Waiting: next.waiting})
	}
	return err
}

// callNode prepares or performs the exchange of two directories.
func (s *Service) callNode(ctx context.Context, next *step) error {
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	p := next.call
	directory, err := s.Transfers.Exchange(ctx, p.target, p.copied, next.r.ID, p.Directory)
	return next.recordCall(directory, err)
}

// recordCall adds the node's response to the step. It returns an error if the call must be repeated.
func (s *step) recordCall(directory string, err error) error {
	p := s.call
	wasPrepared := p.Directory != ""
	switch code := status.Code(err); {
	case err == nil:
		p.Directory = directory
		p.Swapped = wasPrepared
	case code == codes.Unimplemented && !wasPrepared: // The file system cannot exchange directories.
		p.Rebinds = true
	case code == codes.Unimplemented, code == codes.DataLoss:
		s.fail(status.Convert(err).Message())
	case code == codes.Aborted: // A pod releases its volumes shortly after it has terminated.
		return nil
	default:
		return err
	}
	s.changed = true
	return nil
}

func (s *Service) stopPods(ctx context.Context, stop []*corev1.Pod) error {
	var errs []error
	for _, pod := range stop {
		options := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(pod.UID))}
		_, err := s.Objects.Delete(ctx, s.target(pods, pod.Namespace, pod.Name), options)
		if !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func (s *Service) apply(ctx context.Context, operations ...*storev1.Operation) error {
	result, err := s.Replica.Apply(ctx, &storev1.Transaction{Operations: operations})
	if err == nil && result.GetFailedOperation() >= 0 {
		return errChanged
	}
	return err
}
