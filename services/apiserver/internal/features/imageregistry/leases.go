package imageregistry

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"
)

const (
	// leaseDuration is how long a blob waits for the manifest of its push.
	leaseDuration = 6 * time.Hour
	// shortLease replaces leaseDuration in a prune of everything.
	shortLease = time.Minute
	// maxLeases is how many repositories have separate leases on one blob.
	maxLeases = 16
	// anyRepository holds the leases that the manifest of any repository ends, and noRepository those that only expire.
	anyRepository, noRepository = "", "*"
)

// leases protect the content of unfinished pushes from this server's sweep. They are in memory, and use the monotonic clock.
type leases struct {
	mu sync.Mutex
	// granted has the time at which a client last uploaded or found a blob, by repository.
	granted map[digest.Digest]map[string]time.Time
	// pins counts the requests that use content.
	pins map[digest.Digest]int
	// used has the content that was pinned since the running sweep began, and is nil without a sweep.
	used map[digest.Digest]bool
}

func newLeases() *leases {
	return &leases{granted: map[digest.Digest]map[string]time.Time{}, pins: map[digest.Digest]int{}}
}

// pin protects content until unpin is called, and then from a sweep that has already begun.
func (l *leases) pin(content ...digest.Digest) (unpin func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range content {
		l.pins[d]++
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, d := range content {
			l.pins[d]--
			if l.pins[d] == 0 {
				delete(l.pins, d)
			}
			if l.used != nil {
				l.used[d] = true
			}
		}
	}
}

// obtain calls a function that finds or stores a blob, and leases the blob if the function succeeds.
func (l *leases) obtain(repository string, d digest.Digest, f func() error) error {
	defer l.pin(d)()
	if err := f(); err != nil {
		return err
	}
	l.grant(repository, time.Now(), d)
	return nil
}

func (l *leases) grant(repository string, since time.Time, content ...digest.Digest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range content {
		if l.granted[d] == nil {
			l.granted[d] = map[string]time.Time{}
		}
		holder := repository
		if len(l.granted[d]) >= maxLeases {
			holder = noRepository
		}
		l.granted[d][holder] = since
	}
}

// end ends a repository's leases, because the replicated state now protects the content.
func (l *leases) end(repository string, content ...digest.Digest) {
	defer l.pin(content...)() // A running sweep has read an earlier state.
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range content {
		delete(l.granted[d], repository)
		delete(l.granted[d], anyRepository)
	}
}

// release ends one repository's lease on a blob.
func (l *leases) release(repository string, d digest.Digest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.granted[d], repository)
}

// holds reports whether a repository has a lease on a blob. A lease whose repository is unknown counts for all.
func (l *leases) holds(repository string, d digest.Digest) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc([]string{repository, anyRepository, noRepository}, func(holder string) bool {
		_, ok := l.granted[d][holder]
		return ok
	})
}

// expire forgets the leases that have expired.
func (l *leases) expire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.granted, func(_ digest.Digest, holders map[string]time.Time) bool {
		maps.DeleteFunc(holders, func(_ string, since time.Time) bool { return time.Since(since) >= leaseDuration })
		return len(holders) == 0
	})
}

// beginSweep must precede the read of the state. Sweeps do not overlap.
func (l *leases) beginSweep() (end func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.used = map[digest.Digest]bool{}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.used = nil
	}
}

// ifFree calls remove unless a request or a lease of the given duration protects the content. No request can find the
// content meanwhile.
func (l *leases) ifFree(d digest.Digest, duration time.Duration, remove func() error) (isFree bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pins[d] > 0 || l.used[d] {
		return false, nil
	}
	for _, since := range l.granted[d] {
		if time.Since(since) < duration {
			return false, nil
		}
	}
	return true, remove()
}
