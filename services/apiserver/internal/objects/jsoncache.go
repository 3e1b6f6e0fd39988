package objects

import (
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Limits of the cache of JSON encodings.
const (
	jsonCacheEntries = 4096
	jsonCacheLargest = 32 << 10 // bytes
	// The cache keeps replaced and deleted objects alive, and a small cluster takes hours to evict them.
	jsonCachePeriod = 5 * time.Minute
)

// jsonCache holds recent JSON encodings. The first addition in each jsonCachePeriod empties it.
type jsonCache struct {
	encodings *lru.Cache[*state.Entry, []byte]
	period    atomic.Int64
}

func (c *jsonCache) add(entry *state.Entry, encoding []byte) {
	if period := time.Now().UnixNano() / int64(jsonCachePeriod); c.period.Swap(period) != period {
		c.encodings.Purge()
	}
	c.encodings.Add(entry, encoding)
}

// JSON returns the object's JSON encoding, from the cache if possible. The bytes are shared and must not be
// modified.
func (s *Service) JSON(o Stored) ([]byte, error) {
	if o.entry == nil || o.seenAs != nil || o.defined || o.protobufSize() > jsonCacheLargest {
		return o.AppendJSON(nil)
	}
	if out, ok := s.json.encodings.Get(o.entry); ok {
		return out, nil
	}
	out, err := o.AppendJSON(nil)
	if err != nil {
		return nil, err
	}
	s.json.add(o.entry, out)
	return out, nil
}
