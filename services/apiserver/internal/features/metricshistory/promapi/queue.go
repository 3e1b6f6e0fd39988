package promapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/timeseries"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/fanout"
)

// The limits of a queue. A dashboard sends all its panels' queries at once, so most of them wait.
const (
	sharedSlots = 2
	// Rollout queries have more spare slots, because their timeout is too short for a wait.
	userSpare, rolloutSpare = 2, 6
	ruleSpare               = 4
	maxPending              = 512
	maxPendingPerTenant     = 64
)

// A queue's part of the server's cores, and the CPU time by which a tenant may be ahead of its share.
const (
	userCores, userCredit       = 1.0 / 2, 30 * time.Second
	rolloutCores, rolloutCredit = 1.0 / 8, 2 * time.Second
	ruleCores, ruleCredit       = 1.0 / 8, 10 * time.Second
)

// queue shares memory and CPU time among the queries of tenants. Seats of API Priority and Fairness are too
// plentiful for that, and charge all rollout queries to the controller manager.
type queue struct {
	tenants string // what a tenant is, for errors
	pending fair.Quota
	slots   *fair.Slots
	cpu     fair.Budget // in seconds
}

func newQueue(tenants string, spare int, cores float64, credit time.Duration) *queue {
	return &queue{
		tenants: tenants, slots: fair.NewSlots(sharedSlots, spare),
		pending: fair.Quota{Size: maxPending, PerTenant: maxPendingPerTenant},
		cpu:     fair.Budget{Rate: cores * float64(runtime.GOMAXPROCS(0)), Credit: credit.Seconds()},
	}
}

// queueOf returns a request's queue and tenant. The controller manager queries on behalf of the namespace in the path.
func (h *Handler) queueOf(user access.User, namespace string) (*queue, string) {
	if user.Role() == accessv1.Role_ROLE_CONTROLLER_MANAGER {
		return h.rollouts, namespace
	}
	return h.users, fair.TenantOf(user.Name)
}

// run waits for the tenant's turn, and calls work within the budgets.
func (q *queue) run(ctx context.Context, tenant string, work func(context.Context) error) error {
	if err := q.checkCPU(tenant); err != nil {
		return err
	}
	if !q.pending.Take(tenant) {
		return tooMany("the query exceeds the limit of %d pending queries for each %s, or its share of %d for each server; try again later",
			maxPendingPerTenant, q.tenants, maxPending)
	}
	defer q.pending.Return(tenant)
	fairness.ReleaseSeat(ctx) // Waiting queries must not delay other API requests.
	release, err := q.slots.Acquire(ctx, tenant)
	if err != nil {
		return err
	}
	defer release()
	if err := q.checkCPU(tenant); err != nil { // The queries ahead have been charged by now.
		return err
	}
	ctx = timeseries.WithTenant(ctx, q.tenants+" "+tenant)
	cpu, err := q.attempt(ctx, tenant, work)
	if errors.Is(err, errMemory) && cpu < bystanderCPU {
		_, err = q.attempt(ctx, tenant, work)
	}
	return err
}

// attempt calls work, and returns the CPU time that it has charged to the tenant.
func (q *queue) attempt(ctx context.Context, tenant string, work func(context.Context) error) (time.Duration, error) {
	var cpu atomic.Int64
	ctx = timeseries.WithBudget(ctx, fanout.MaxBytes)
	ctx = fanout.WithCharge(ctx, func(used time.Duration) {
		cpu.Add(int64(used))
		q.cpu.Charge(tenant, used.Seconds())
	})
	err := func() error {
		defer fanout.Meter(ctx)()
		return withinMemory(ctx, liveHeap, work)
	}()
	return time.Duration(cpu.Load()), err
}

func (q *queue) checkCPU(tenant string) error {
	if q.cpu.Allows(tenant) {
		return nil
	}
	return tooMany("this %s's recent queries exceed its share of the server's CPU time by more than %gs; simplify them, or try again later",
		q.tenants, q.cpu.Credit)
}

func tooMany(format string, args ...any) error {
	return &Error{http.StatusTooManyRequests, "unavailable", fmt.Sprintf(format, args...)}
}
