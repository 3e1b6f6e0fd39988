package acme

import (
	"slices"
	"strings"
	"sync"

	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/issuer"
)

// maxConcurrentOrders is how many of the four workers one ACME server may occupy. An unresponsive server thus
// leaves a worker for the others.
const maxConcurrentOrders = 3

// orderLimiter queues certificates for their ACME server without occupying a worker.
type orderLimiter struct {
	mu      sync.Mutex
	servers map[string]*waitQueue // by directory, DNS provider or hosts
	wake    func(controller.Request)
}

type waitQueue struct {
	running, limit int
	waiting        []controller.Request
}

// pop removes the first waiting key, and moves the other keys of its namespace to the end, so that namespaces take turns.
func (l *waitQueue) pop() controller.Request {
	first := l.waiting[0]
	var others, same []controller.Request
	for _, key := range l.waiting[1:] {
		if key.Namespace == first.Namespace {
			same = append(same, key)
		} else {
			others = append(others, key)
		}
	}
	l.waiting = append(others, same...)
	return first
}

// subscribe resets the limiter when leadership starts.
func (t *orderLimiter) subscribe(wake func(controller.Request)) (remove func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.servers, t.wake = map[string]*waitQueue{}, wake
	return func() {}
}

// take acquires a slot and returns its release function. If it returns nil, the key is reconciled again later.
func (t *orderLimiter) take(directory string, key controller.Request) (end func()) {
	return t.takeFrom(directory, maxConcurrentOrders, key)
}

// takeCertificate is takeOrder for a certificate's hosts. Certificates with the same hosts take turns, because the issuer may
// give them the same order, and an order certifies only one key.
func (t *orderLimiter) takeCertificate(i *issuer.Issuer, hosts []string, key controller.Request) (end func()) {
	endHosts := t.takeFrom("hosts "+i.Directory+" "+strings.Join(hosts, ","), 1, key)
	if endHosts == nil {
		return nil
	}
	endOrder := t.takeOrder(i, key)
	if endOrder == nil {
		endHosts()
		return nil
	}
	return func() {
		endOrder()
		endHosts()
	}
}

// takeOrder is take for an issuer. A DNS-01 order can wait many minutes for propagation, so such orders leave
// one of the server's slots for HTTP-01. A DNS provider at which concurrent orders would remove each other's
// records has only one slot.
func (t *orderLimiter) takeOrder(i *issuer.Issuer, key controller.Request) (end func()) {
	endServer := t.take(i.Directory, key)
	if endServer == nil || i.DNS == nil {
		return endServer
	}
	queue, limit := "dns-01 "+i.Directory, maxConcurrentOrders-1
	if i.DNS.Exclusive() {
		queue, limit = i.DNS.Provider, 1
	}
	endDNS := t.takeFrom(queue, limit, key)
	if endDNS == nil {
		endServer()
		return nil
	}
	return func() { endDNS(); endServer() }
}

func (t *orderLimiter) takeFrom(queue string, limit int, key controller.Request) (end func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.servers[queue]
	if l == nil {
		l = &waitQueue{limit: limit}
		t.servers[queue] = l
	}
	if l.running == l.limit {
		if !slices.Contains(l.waiting, key) {
			l.waiting = append(l.waiting, key)
		}
		return nil
	}
	l.running++
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		l.running--
	}
}

// next wakes the first waiting key of each server that has a free slot. It runs after every reconcile,
// because a woken key may no longer need a slot.
func (t *orderLimiter) next() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for directory, l := range t.servers {
		switch {
		case l.running < l.limit && len(l.waiting) > 0:
			t.wake(l.pop())
		case l.running == 0:
			delete(t.servers, directory)
		}
	}
}
