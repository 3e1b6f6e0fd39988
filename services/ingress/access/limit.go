package access

import (
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/time/rate"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// maxBuckets is how many token buckets a proxy keeps, in about 10 MB. The least recently used is evicted first.
const maxBuckets = 1 << 15

// counters are shared by all routes, so that their memory has one limit, and counts survive a route change.
type counters struct {
	mu      sync.Mutex
	buckets *simplelru.LRU[bucket, *rate.Limiter]
	// open has an entry only while a request is open.
	open map[caller]int
}

type caller struct {
	source  ingressconfig.Source
	address netip.Addr
}

type bucket struct {
	caller
	ingressconfig.Rate
}

func bucketOf(who caller, r ingressconfig.Rate) bucket {
	if r.IPv6Prefix > 0 && who.address.Is6() {
		who.address = netip.PrefixFrom(who.address, r.IPv6Prefix).Masked().Addr()
	}
	return bucket{who, r}
}

func newCounters(size int) *counters {
	buckets, err := simplelru.NewLRU[bucket, *rate.Limiter](size, nil)
	if err != nil {
		panic(err) // the size is a positive constant
	}
	return &counters{buckets: buckets, open: map[caller]int{}}
}

// limiter counts the requests of one route.
type limiter struct {
	*ingressconfig.Limits
	*counters
	source ingressconfig.Source
}

func newLimiter(c *counters, source ingressconfig.Source, limits *ingressconfig.Limits) (*limiter, error) {
	for _, r := range limits.Rates {
		if r.Requests <= 0 || r.Per <= 0 || r.Burst <= 0 {
			return nil, errors.New("a rate needs a positive request count, period and burst")
		}
	}
	return &limiter{limits, c, source}, nil
}

// enter counts a request if it is within all limits, and must then be followed by leave. A rejected request
// counts against no limit.
func (l *limiter) enter(client netip.Addr) bool {
	who, now := caller{l.source, client}, time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Requests > 0 && l.open[who] >= l.Requests {
		return false
	}
	buckets := make([]*rate.Limiter, 0, 2)
	for _, r := range l.Rates {
		key := bucketOf(who, r)
		b, ok := l.buckets.Get(key)
		if !ok {
			b = rate.NewLimiter(rate.Limit(float64(r.Requests)/r.Per.Seconds()), r.Burst)
			l.buckets.Add(key, b)
		}
		if b.TokensAt(now) < 1 {
			return false
		}
		buckets = append(buckets, b)
	}
	for _, b := range buckets {
		b.AllowN(now, 1)
	}
	l.open[who]++
	return true
}

func (l *limiter) leave(client netip.Addr) {
	who := caller{l.source, client}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[who]--
	if l.open[who] == 0 {
		delete(l.open, who)
	}
}
