package controller

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// Stats holds a controller's statistics, as reported by ControllerService.
type Stats struct {
	Name            string
	Inputs, Outputs []string
	// Queued is the number of keys in the work queue.
	Queued int
	// Idle is true if the controller has started, and no key is queued or in progress.
	Idle bool
	// Reconciled and Failed count successful and failed reconciliations since startup.
	Reconciled, Failed int64
	// LastError is empty if the last reconciliation of every key succeeded.
	LastError     string
	LastErrorTime time.Time
}

// loop is one controller with its queue and statistics.
type loop struct {
	controller Controller
	inputs     []Input
	log        *slog.Logger

	mu                 sync.Mutex
	queue              *queue
	reconciled, errors int64
	failing            map[Request]failure
}

type failure struct {
	text  string
	at    time.Time
	count int // of consecutive failures
}

func (l *loop) begin(q *queue) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue = q
}

func (l *loop) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue = nil
	clear(l.failing)
}

// failed records and logs a failure, and returns the number of the key's consecutive failures.
func (l *loop) failed(req Request, err error) int {
	l.mu.Lock()
	l.errors++
	count := l.failing[req].count + 1
	l.failing[req] = failure{text: fmt.Sprintf("%s/%s: %v", req.Namespace, req.Name, err), at: time.Now(), count: count}
	l.mu.Unlock()
	if apierrors.IsConflict(err) {
		// Conflicts are routine: the retry reads the new version.
		l.log.Debug("reconcile conflict", "namespace", req.Namespace, "name", req.Name, "error", err)
		return count
	}
	if apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		// The retries end when the object is deleted with its namespace.
		l.log.Debug("reconcile in a terminating namespace", "namespace", req.Namespace, "name", req.Name, "error", err)
		return count
	}
	l.log.Warn("reconcile failed", "namespace", req.Namespace, "name", req.Name, "error", err)
	return count
}

func (l *loop) succeeded(req Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reconciled++
	delete(l.failing, req)
}

func (l *loop) snapshot() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := Stats{Name: l.controller.Name(), Outputs: l.controller.Outputs(), Reconciled: l.reconciled, Failed: l.errors}
	for _, in := range l.inputs {
		s.Inputs = append(s.Inputs, in.Type())
	}
	if l.queue != nil {
		s.Queued = l.queue.waiting()
		s.Idle = l.queue.idle()
	}
	for _, f := range l.failing {
		if f.at.After(s.LastErrorTime) {
			s.LastError, s.LastErrorTime = f.text, f.at
		}
	}
	return s
}
