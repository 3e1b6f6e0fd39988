// Package revision writes the record of an application. Every client claims a revision before it applies anything, notes
// the steps that it has done, and stores the outcome. See DESIGN.md.
package revision

import (
	"context"
	"fmt"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/sdk"
)

// maxAttempts limits the retries after concurrent writes of a record.
const maxAttempts = 10

// Store is the record of one application, as it was last read or written.
type Store struct {
	API *sdk.Client
	ID  application.ID

	// mu guards the following fields during a deployment, whose steps run concurrently.
	mu     sync.Mutex
	record application.Record
	// stored and contents are nil if they do not exist, or if the user may not read them.
	stored   *corev1.ConfigMap
	contents *corev1.Secret
}

// Open reads the record of an application, which need not exist.
func Open(ctx context.Context, api *sdk.Client, id application.ID) (*Store, error) {
	s := &Store{API: api, ID: id}
	return s, s.read(ctx)
}

// FromObjects is Open for a caller that has read the record's ConfigMap and Secret. Either may be nil.
func FromObjects(api *sdk.Client, id application.ID, stored *corev1.ConfigMap, contents *corev1.Secret) (*Store, error) {
	s := &Store{API: api, ID: id}
	return s, s.set(stored, contents)
}

// Record returns a copy of the record. It has no revisions if the application has no record.
func (s *Store) Record() application.Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return clone(s.record)
}

func clone(r application.Record) application.Record {
	r.Objects = slices.Clone(r.Objects)
	r.Revisions = slices.Clone(r.Revisions)
	if newest := r.Newest(); newest != nil {
		newest.Done = slices.Clone(newest.Done)
	}
	return r
}

func (s *Store) set(stored *corev1.ConfigMap, contents *corev1.Secret) (err error) {
	s.stored = stored
	s.contents = contents
	s.record = application.Record{}
	if stored != nil {
		s.record, err = application.Of(stored)
	}
	return err
}

func (s *Store) read(ctx context.Context) error {
	stored, err := optional[*corev1.ConfigMap](ctx, s.API, s.ID.Namespace, s.ID.RecordName())
	if err != nil {
		return err
	}
	contents, err := optional[*corev1.Secret](ctx, s.API, s.ID.Namespace, s.ID.RecordName())
	if err != nil {
		return err
	}
	return s.set(stored, contents)
}

// optional returns nil for an object that does not exist, or that the user may not read.
func optional[T sdk.Object](ctx context.Context, api *sdk.Client, namespace, name string) (T, error) {
	o, err := sdk.Get[T](ctx, api, namespace, name)
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		var none T
		return none, nil
	}
	return o, err
}

func (s *Store) meta() metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: s.ID.Namespace,
		Name:      s.ID.RecordName(),
		Labels:    map[string]string{application.Label: string(s.ID.Kind)},
	}
}

// write stores a record, and the contents unless they are nil. It fails if another client has written either object.
func (s *Store) write(ctx context.Context, next application.Record, contents map[string][]byte) error {
	configMap := &corev1.ConfigMap{ObjectMeta: s.meta()}
	if s.stored != nil {
		configMap = s.stored.DeepCopy()
	}
	configMap.Data = next.Data()
	tx := new(sdk.Transaction).Add(writeOp(configMap))
	if contents != nil {
		secret := &corev1.Secret{ObjectMeta: s.meta(), Type: contentsType}
		if s.contents != nil {
			secret = s.contents.DeepCopy()
		}
		secret.Data = contents
		tx.Add(writeOp(secret))
	}
	done, err := tx.Commit(ctx, s.API)
	if err != nil {
		return err
	}
	s.record = next
	s.stored, err = sdk.Stored[*corev1.ConfigMap](done, 0)
	if err == nil && contents != nil {
		s.contents, err = sdk.Stored[*corev1.Secret](done, 1)
	}
	return err
}

func writeOp(o sdk.Object) sdk.Operation {
	if o.GetResourceVersion() == "" {
		return sdk.CreateOp(o)
	}
	return sdk.UpdateOp(o)
}

// retry repeats an attempt with the present record, while other clients overtake it or its outcome is unknown.
func (s *Store) retry(ctx context.Context, attempt func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for attempts := 1; ; attempts++ {
		err := attempt()
		isOvertaken := apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err)
		if err == nil || attempts == maxAttempts || (!isOvertaken && !sdk.OutcomeUnknown(err)) {
			return err
		}
		if err := s.read(ctx); err != nil {
			return err
		}
	}
}

// Forget removes objects that a user has deleted on purpose from the record, so that they are no drift. It notes their
// last state.
func (s *Store) Forget(ctx context.Context, before application.Observation, isDeleted func(application.Object) bool) error {
	err := s.retry(ctx, func() error {
		next := clone(s.record)
		next.Objects = slices.DeleteFunc(next.Objects, isDeleted)
		if len(next.Objects) == len(s.record.Objects) {
			return nil
		}
		next.Note(before)
		return s.write(ctx, next, nil)
	})
	if err != nil {
		return fmt.Errorf("update configmap/%s: %w", s.ID.RecordName(), err)
	}
	return nil
}

// Release notes that a Git source no longer has the application as a target. Its objects are then no drift, and the source
// applies every step again if the target returns. It changes nothing if another client owns the application.
func (s *Store) Release(ctx context.Context, source application.Owner) error {
	err := s.retry(ctx, func() error {
		if owner := s.record.Owner; owner.Namespace != source.Namespace || owner.Source != source.Source {
			return nil
		}
		next := clone(s.record)
		next.Objects = nil
		next.Content = ""
		return s.writeChanged(ctx, next, nil)
	})
	if err != nil {
		return fmt.Errorf("update configmap/%s: %w", s.ID.RecordName(), err)
	}
	return nil
}

// Objects returns the record's own objects, for their deletion.
func (s *Store) Objects() (objects []sdk.Object) {
	if s.stored != nil {
		objects = append(objects, s.stored)
	}
	if s.contents != nil {
		objects = append(objects, s.contents)
	}
	return objects
}
