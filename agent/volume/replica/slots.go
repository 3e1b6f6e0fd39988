package replica

import (
	"context"
	"sync"
)

// slots limits concurrent transfers, in the order of their arrival. A namespace holds or waits for all slots but one,
// so neither its slow transfers nor its queue stop the transfers of another namespace.
type slots struct {
	all chan struct{}

	mu     sync.Mutex
	shares map[string]*share
}

// share is the part of the slots that one namespace may request.
type share struct {
	slots chan struct{}
	users int
}

func newSlots(count int) *slots {
	return &slots{all: make(chan struct{}, count), shares: map[string]*share{}}
}

// take waits for a slot.
func (s *slots) take(ctx context.Context, namespace string) (release func(), _ error) {
	own := s.use(namespace, 1)
	select {
	case own <- struct{}{}:
		select {
		case s.all <- struct{}{}:
			return func() {
				<-s.all
				<-own
				s.use(namespace, -1)
			}, nil
		case <-ctx.Done():
			<-own
		}
	case <-ctx.Done():
	}
	s.use(namespace, -1)
	return nil, context.Cause(ctx)
}

// use counts the users of a namespace's share, which exists while it has any.
func (s *slots) use(namespace string, change int) chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.shares[namespace]
	if own == nil {
		own = &share{slots: make(chan struct{}, cap(s.all)-1)}
		s.shares[namespace] = own
	}
	if own.users += change; own.users == 0 {
		delete(s.shares, namespace)
	}
	return own.slots
}
