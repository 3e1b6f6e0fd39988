// Package jitter is the source of random delays, and of the random order in which a component tries its peers.
//
// The top-level functions of math/rand/v2 cannot be seeded, so a test that they make fail cannot be reproduced.
// The source is shared and takes a lock, so do not use it on a data path, such as the ingress or the service proxy.
package jitter

import (
	"math/rand/v2"
	"sync"
	"time"
)

var (
	mu     sync.Mutex
	source = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
)

// Seed restarts the source of the whole process from a fixed state. Only package randtest calls it.
func Seed(seed, stream uint64) {
	mu.Lock()
	defer mu.Unlock()
	source = rand.New(rand.NewPCG(seed, stream))
}

// Below returns a random duration that is at least 0 and less than limit, which must be positive.
func Below(limit time.Duration) time.Duration {
	mu.Lock()
	defer mu.Unlock()
	return time.Duration(source.Int64N(int64(limit)))
}

// Shuffle puts the items in a random order.
func Shuffle[T any](items []T) {
	mu.Lock()
	defer mu.Unlock()
	source.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
}

// Perm returns the numbers from 0 to n-1 in a random order.
func Perm(n int) []int {
	mu.Lock()
	defer mu.Unlock()
	return source.Perm(n)
}
