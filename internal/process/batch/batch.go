// Package batch limits the memory that the writes of the controllers and the scheduler take, in their own process
// and in the API server.
//
// Sizes are those of Kubernetes' generated protobuf encoding, which are cheap to compute and bound the decoded
// size: that encoding includes empty fields, so no object is more than [Expansion] times larger in memory.
// An operation counts with the size of its object even if it is a deletion or a patch, because the API server
// decodes the object.
package batch

import (
	"context"

	"golang.org/x/sync/semaphore"
)

const (
	// Expansion is the highest ratio of an object's size in memory to its encoded size. A list of empty
	// volumes comes closest.
	Expansion = 64
	// MaxBytes is the encoded size of a full batch. A larger object is sent alone.
	MaxBytes = 32 << 20 / Expansion
	// smallBytes is what any worker may send without waiting, so that large objects do not delay ordinary ones.
	smallBytes = MaxBytes / 8
	// poolBytes is what all workers together may send in larger batches.
	poolBytes = 4 * MaxBytes
)

// Size returns the encoded size of a built-in Kubernetes object, and 0 for any other value.
func Size(obj any) int {
	if sized, ok := obj.(interface{ Size() int }); ok {
		return sized.Size()
	}
	return 0
}

// Largest returns the size of the largest object.
func Largest[T any](objects []T) int {
	largest := 0
	for _, obj := range objects {
		largest = max(largest, Size(obj))
	}
	return largest
}

// Fit returns how many objects of a size fit in a batch, which is at least one.
func Fit(size int) int { return max(1, MaxBytes/max(1, size)) }

type poolKey struct{}

// WithPool makes all work under the context share one limit. Without a pool, only each batch is limited.
func WithPool(ctx context.Context) context.Context {
	return context.WithValue(ctx, poolKey{}, semaphore.NewWeighted(poolBytes))
}

// Admit waits until work on an object of this size may begin, which for a small object is immediately. The work
// must use the returned context, send one batch at a time, and then call release. If ctx ends, Admit returns early.
func Admit(ctx context.Context, size int) (admitted context.Context, release func()) {
	pool, ok := ctx.Value(poolKey{}).(*semaphore.Weighted)
	if !ok || size <= smallBytes {
		return ctx, func() {}
	}
	weight := int64(min(max(size, MaxBytes), poolBytes))
	if err := pool.Acquire(ctx, weight); err != nil {
		return ctx, func() {}
	}
	// To wait for the pool again while holding a share of it could deadlock.
	return context.WithValue(ctx, poolKey{}, nil), func() { pool.Release(weight) }
}

// Reserve returns how many of n objects the next batch has, which is at least one unless n is 0. The caller sends
// them and then calls release. While the pool is in use, batches of small objects shrink, and large objects wait.
// size is called in ascending order, for at most one object beyond a full batch, and may be called again.
func Reserve(ctx context.Context, n int, size func(i int) int) (count int, release func()) {
	count, bytes := prefix(n, size, MaxBytes)
	pool, ok := ctx.Value(poolKey{}).(*semaphore.Weighted)
	if !ok || bytes <= smallBytes {
		return count, func() {}
	}
	weight := int64(bytes)
	if pool.TryAcquire(weight) {
		return count, func() { pool.Release(weight) }
	}
	count, bytes = prefix(count, size, smallBytes)
	_, release = Admit(ctx, bytes)
	return count, release
}

// prefix returns the number and the total size of the first objects that fit in limit, or of the first alone.
func prefix(n int, size func(i int) int, limit int) (count, bytes int) {
	for ; count < n; count++ {
		next := bytes + size(count)
		if next > limit && count > 0 {
			break
		}
		bytes = next
	}
	return count, bytes
}

// Each builds one operation for each object, a batch at a time, and passes the batches to transact, which is
// the TransactEach method of a client. It returns one error, or nil, for each object.
func Each[T, Op any](ctx context.Context, transact func(context.Context, ...Op) []error, objects []T, op func(i int) Op) []error {
	errs := make([]error, 0, len(objects))
	send := func(first int) []error {
		count, release := Reserve(ctx, len(objects)-first, func(i int) int { return Size(objects[first+i]) })
		defer release()
		ops := make([]Op, count)
		for i := range ops {
			ops[i] = op(first + i)
		}
		return transact(ctx, ops...)
	}
	for len(errs) < len(objects) {
		errs = append(errs, send(len(errs))...)
	}
	return errs
}
