package login

import (
	"context"
	"net/netip"
	"sync"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/peer"
	"k8s.io/utils/lru"
)

// The limits of one user or source address, and how many of them are remembered.
const (
	callsPerSecond, callBurst       = 5, 50
	failuresPerSecond, failureBurst = 0.2, 10
	maxCallers                      = 1024
)

// limiter limits the rate of each caller.
type limiter struct {
	perSecond rate.Limit
	burst     int

	mu      sync.Mutex
	buckets *lru.Cache // *rate.Limiter by caller
}

func newLimiter(perSecond rate.Limit, burst int) *limiter {
	return &limiter{perSecond: perSecond, burst: burst, buckets: lru.New(maxCallers)}
}

func (l *limiter) allow(caller string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	bucket, ok := l.buckets.Get(caller)
	if !ok {
		bucket = rate.NewLimiter(l.perSecond, l.burst)
		l.buckets.Add(caller, bucket)
	}
	return bucket.(*rate.Limiter).Allow()
}

// source returns the caller's IPv4 address or IPv6 /64 prefix, or "" if it is unknown.
func source(ctx context.Context) string {
	p, ok := peer.FromContext(ctx)
	if !ok || p.Addr == nil {
		return ""
	}
	from, err := netip.ParseAddrPort(p.Addr.String())
	if err != nil {
		return ""
	}
	if address := from.Addr().Unmap(); address.Is4() {
		return address.String()
	}
	return netip.PrefixFrom(from.Addr(), 64).Masked().String()
}
