package promapi

import (
	"context"
	"fmt"
	"net/http"
	"sync"

	"github.com/musterhq/muster/services/apiserver/internal/fairness"
)

// The limits on concurrent queries. A dashboard sends all its panels' queries at once, so most of them wait.
const (
	maxRunning        = 4
	maxRunningPerUser = 2
	maxPending        = 512
	maxPendingPerUser = 64
)

// queue bounds the running and waiting queries. Seats of API Priority and Fairness are too plentiful to bound
// the memory of queries.
type queue struct {
	running chan struct{}

	mu      sync.Mutex
	pending int // running or waiting
	users   map[string]*userQueue
}

type userQueue struct {
	running chan struct{}
	pending int
}

func newQueue() *queue {
	return &queue{running: make(chan struct{}, maxRunning), users: map[string]*userQueue{}}
}

// enter waits until the user's query may run. The caller must call leave afterwards.
func (q *queue) enter(ctx context.Context, user string) (leave func(), err error) {
	own, err := q.join(user)
	if err != nil {
		return nil, err
	}
	var held []chan struct{}
	leave = func() {
		for _, slots := range held {
			<-slots
		}
		q.mu.Lock()
		defer q.mu.Unlock()
		q.pending--
		if own.pending--; own.pending == 0 {
			delete(q.users, user)
		}
	}
	for _, slots := range []chan struct{}{own.running, q.running} {
		if len(slots) == cap(slots) {
			fairness.ReleaseSeat(ctx) // Waiting queries must not delay other API requests.
		}
		select {
		case slots <- struct{}{}:
			held = append(held, slots)
		case <-ctx.Done():
			leave()
			return nil, ctx.Err()
		}
	}
	return leave, nil
}

func (q *queue) join(user string) (*userQueue, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	own := q.users[user]
	if own == nil {
		own = &userQueue{running: make(chan struct{}, maxRunningPerUser)}
	}
	if own.pending >= maxPendingPerUser || q.pending >= maxPending {
		return nil, &Error{http.StatusTooManyRequests, "unavailable",
			fmt.Sprintf("the query exceeds the limit of %d pending queries for each user or %d for each server; try again later", maxPendingPerUser, maxPending)}
	}
	q.users[user] = own
	own.pending++
	q.pending++
	return own, nil
}
