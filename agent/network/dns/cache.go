package dns

import (
	"sync"
	"time"
)

const (
	maxCacheTTL    = 5 * time.Minute
	maxNegativeTTL = 30 * time.Second
	// cacheBytes bounds the size of each of the cache's two generations.
	cacheBytes = 4 << 20
	// cachedOverhead is the approximate memory of an entry in addition to its bytes.
	cachedOverhead = 300
)

// cache approximates an LRU cache with two generations. The older generation is dropped when the recent one
// is full, and a hit moves an entry to the recent one.
type cache struct {
	mu     sync.RWMutex
	recent map[string]*packed
	older  map[string]*packed
	bytes  int // of recent
}

// get does not copy the key.
func (c *cache) get(key []byte, version uint64, now time.Time) *packed {
	c.mu.RLock()
	found, used := c.recent[string(key)]
	if !used {
		found = c.older[string(key)]
	}
	c.mu.RUnlock()
	if found == nil || !now.Before(found.expires) || (found.ours && found.version != version) {
		return nil
	}
	if !used {
		c.put(string(key), found)
	}
	return found
}

// put caches an answer until it expires.
func (c *cache) put(key string, p *packed) {
	if !p.stored.Before(p.expires) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	size := len(key) + len(p.wire) + cachedOverhead
	c.bytes += size
	if c.recent == nil || c.bytes > cacheBytes {
		c.older, c.recent, c.bytes = c.recent, map[string]*packed{}, size
	}
	c.recent[key] = p
}
