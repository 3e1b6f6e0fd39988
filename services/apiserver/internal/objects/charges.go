package objects

import (
	"context"

	"github.com/musterhq/muster/internal/process/account"
)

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
