// Package budget limits the memory and time of operations whose cost a volume's files or another node determine.
package budget

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"sync"
	"time"
)

const (
	// By default, the process's pool is 1/memoryDivisor of the machine's memory, and at least minPool bytes.
	memoryDivisor, minPool = 4, 1 << 30
	// Accounts of up to small bytes may overdraw the pool by overdraft bytes, so that large accounts cannot starve them.
	small, overdraft = 16 << 20, 256 << 20
	// An operation may take baseTime, and one more second for each slowestRate bytes.
	baseTime, slowestRate = 12 * time.Hour, 1 << 20
)

// ErrExceeded matches the error of every exceeded limit.
var ErrExceeded = errors.New("a limit is exceeded")

type exceeded string

func (e exceeded) Error() string { return string(e) }
func (exceeded) Unwrap() error   { return ErrExceeded }

// Exceeded returns an error that matches ErrExceeded. The text names the limit and the remedy.
func Exceeded(format string, args ...any) error { return exceeded(fmt.Sprintf(format, args...)) }

// WithTime limits the time of an operation on volumes of size bytes. context.Cause describes the limit.
func WithTime(ctx context.Context, size int64) (context.Context, context.CancelFunc) {
	const maxSize = 1 << 50 // The duration must not overflow.
	limit := baseTime + time.Duration(min(max(size, 0), maxSize)/slowestRate)*time.Second
	return context.WithTimeoutCause(ctx, limit, Exceeded(
		"the operation exceeds the time limit of %v for the volume's size: check the disks and the network", limit))
}

// Explain returns the time limit that ctx has exceeded, if that has caused err. Otherwise it returns err.
func Explain(ctx context.Context, err error) error {
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		<-ctx.Done() // The other end of a call may have noticed the deadline first.
	}
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, ErrExceeded) {
		return cause
	}
	return err
}

// pool is the memory that concurrent operations share.
type pool struct {
	mu         sync.Mutex
	size, used int64
}

// processPool is not passed around, because the memory belongs to the process.
var processPool = sync.OnceValue(func() *pool { return &pool{size: defaultSize()} })

func defaultSize() int64 {
	goMemLimit := debug.SetMemoryLimit(-1)
	return max(minPool, min(machineMemory(), goMemLimit)/memoryDivisor)
}

// SetPoolSize sets the size of the process's pool in bytes. 0 selects the default for the machine's memory.
func SetPoolSize(size int64) {
	p := processPool()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.size = cmp.Or(size, defaultSize())
}

type poolKey struct{}

// WithPool has the operations of a context share size bytes, instead of the process's pool.
func WithPool(ctx context.Context, size int64) context.Context {
	return context.WithValue(ctx, poolKey{}, &pool{size: size})
}

// Account counts the memory of one operation. It is safe for concurrent use.
type Account struct {
	pool *pool
	held int64 // guarded by pool.mu
}

// Open returns an empty account, which the caller closes.
func Open(ctx context.Context) *Account {
	if p, ok := ctx.Value(poolKey{}).(*pool); ok {
		return &Account{pool: p}
	}
	return &Account{pool: processPool()}
}

// Take adds bytes to the account. An account gets at most half of what the others leave, so that a large operation
// fails before smaller operations do. Take never waits, because two operations could wait for each other.
func (a *Account) Take(bytes int64) error {
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	available := a.pool.size - a.pool.used + a.held
	limit := max(available/2, min(small, available+overdraft))
	if a.held+bytes > limit {
		return Exceeded("the volume's files exceed the operation's memory limit of %d MiB: "+
			"raise volume-memory (now %d MiB) on the node and the servers, retry when fewer transfers run, or split the volume",
			limit>>20, a.pool.size>>20)
	}
	a.held += bytes
	a.pool.used += bytes
	return nil
}

// Release returns bytes that were taken.
func (a *Account) Release(bytes int64) {
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	bytes = min(bytes, a.held)
	a.held -= bytes
	a.pool.used -= bytes
}

// Close returns all bytes.
func (a *Account) Close() { a.Release(math.MaxInt64) }
