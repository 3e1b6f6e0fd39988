package objects

import (
	"sync"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Limits of the cache of JSON encodings.
const (
	jsonCacheBytes   = 8 << 20
	jsonCacheLargest = 32 << 10 // bytes
	// The cache also keeps replaced and deleted objects alive.
	jsonCacheLifetime = 5 * time.Minute
)

// jsonCache holds recent JSON encodings. It is emptied when it is full or old, and is safe for concurrent use.
type jsonCache struct {
	mu        sync.RWMutex
	encodings map[*state.Entry][]byte
	size      int
}

func (c *jsonCache) get(entry *state.Entry) []byte {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.encodings[entry]
}

func (c *jsonCache) add(entry *state.Entry, encoding []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.encodings == nil {
		time.AfterFunc(jsonCacheLifetime, c.release)
	}
	c.size += cap(encoding)
	if c.encodings == nil || c.size > jsonCacheBytes {
		c.encodings, c.size = map[*state.Entry][]byte{}, cap(encoding)
	}
	c.encodings[entry] = encoding
}

func (c *jsonCache) release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.encodings = nil
}

// JSON returns the object's JSON encoding, from the cache if possible. The bytes are shared and must not be
// modified.
func (s *Service) JSON(o Stored) ([]byte, error) {
	if o.entry == nil || o.Revision != o.entry.ModRevision || o.seenAs != nil || o.defined || o.protobufSize() > jsonCacheLargest {
		return o.AppendJSON(nil)
	}
	if out := s.json.get(o.entry); out != nil {
		return out, nil
	}
	out, err := o.AppendJSON(nil)
	if err != nil {
		return nil, err
	}
	s.json.add(o.entry, out)
	return out, nil
}
