package points

import (
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// pair is a part with its present objects, each of which may be nil.
type pair struct {
	*part
	target, copied *claim
	// volume is the PersistentVolume of target, and staged that of copied.
	volume, staged *corev1.PersistentVolume
}

func isDeleted(c *claim) bool { return c == nil || c.DeletionTimestamp != nil }

// step is what a replacement needs next: a wait, a call to a node, or one transaction. Its methods change the record and the
// objects in place.
type step struct {
	view  state.View
	now   time.Time
	r     *replacement
	pairs []*pair

	// waiting is a sentence that says what the replacement waits for.
	waiting string
	stop    []*corev1.Pod
	// call is the pair whose node prepares or performs the exchange.
	call *pair
	// releases means that the step ends with release, which needs to know what the trash keeps.
	releases bool

	// changed stores the record, and ended deletes it.
	changed, ended bool
	// writes has the objects to store, and removed the PVCs to delete.
	writes  map[state.Key]registry.Object
	removed []*claim
}

func newStep(view state.View, r *replacement, now time.Time) *step {
	s := &step{view: view, now: now, r: r, writes: map[state.Key]registry.Object{}}
	for _, part := range r.parts() {
		p := &pair{part: part, target: r.find(view, part.Claim), copied: r.find(view, part.Copy)}
		if p.target != nil {
			p.volume = stored.BoundVolume(view, p.target)
		}
		if p.copied != nil {
			p.staged = stored.BoundVolume(view, p.copied)
		}
		s.pairs = append(s.pairs, p)
	}
	return s
}

func (s *step) write(resource string, obj registry.Object) {
	s.changed = true
	s.writes[state.Key{Resource: resource, Namespace: obj.GetNamespace(), Name: obj.GetName()}] = obj
}

// inform shows the state of the replacement on its PVCs.
func (s *step) inform(restoring localvolume.Restoring) {
	restoring.ID = s.r.ID
	restoring.Since = s.r.Deadline.Add(-copyTimeout).UTC().Truncate(time.Second)
	for _, p := range s.pairs {
		if p.target == nil || s.r.ID == "" {
			continue
		}
		before := p.target.Annotations[localvolume.AnnotationRestoring]
		localvolume.SetRestoring(p.target, restoring)
		if p.target.Annotations[localvolume.AnnotationRestoring] != before {
			s.write(claims, p.target)
		}
	}
}

// end deletes the record, and what inform has written.
func (s *step) end() {
	s.ended = true
	s.clearInformation()
}

func (s *step) clearInformation() {
	for _, p := range s.pairs {
		if p.target != nil && p.target.Annotations[localvolume.AnnotationRestoring] != "" {
			delete(p.target.Annotations, localvolume.AnnotationRestoring)
			s.write(claims, p.target)
		}
	}
}

// operations returns the step's transaction, which fails if one of its objects has changed since the view.
func (s *step) operations() ([]*storev1.Operation, error) {
	record := s.r.operation(storev1.Action_ACTION_DELETE)
	if !s.ended {
		record = s.r.put()
	}
	operations := []*storev1.Operation{record}
	var errs []error
	add := func(op *storev1.Operation, err error) {
		operations = append(operations, op)
		errs = append(errs, err)
	}
	for key, obj := range s.writes {
		add(stored.Rewrite(s.view, key.Resource, obj))
	}
	for _, c := range s.removed {
		add(stored.Remove(s.view, claims, c))
	}
	return operations, errors.Join(errs...)
}
