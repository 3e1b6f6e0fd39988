package dns

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	// hedgeDelay is how long to wait for an upstream server before also querying the next one.
	hedgeDelay = time.Second
	// raceTimeout is shorter than the five seconds that clients wait.
	raceTimeout = 4 * time.Second
	// unresponsiveFor is how long a server that did not respond is tried last.
	unresponsiveFor = 30 * time.Second
)

// outcome is the result of querying one upstream.
type outcome struct {
	upstream netip.AddrPort
	reply    *dns.Msg
	err      error
}

// race queries the upstreams in order, starting the next as soon as one fails or is slow, and returns the
// first answer.
func (f *forwarder) race(ctx context.Context, upstreams []netip.AddrPort, asked question) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, raceTimeout)
	var group sync.WaitGroup
	defer group.Wait()
	defer cancel()
	outcomes := make(chan outcome, len(upstreams))
	var waiting []netip.AddrPort // in the order queried
	slow := time.NewTimer(hedgeDelay)
	defer slow.Stop()
	var err error
	for {
		if len(upstreams) > 0 {
			upstream := upstreams[0]
			upstreams, waiting = upstreams[1:], append(waiting, upstream)
			group.Go(func() { outcomes <- queryUpstream(ctx, upstream, asked, f.tcp) })
			slow.Reset(hedgeDelay)
		}
		if len(waiting) == 0 {
			return nil, err
		}
		select {
		case <-slow.C:
		case o := <-outcomes:
			f.recordOutcome(o)
			i := slices.Index(waiting, o.upstream)
			if o.err == nil {
				for _, overtaken := range waiting[:i] {
					f.recordOutcome(outcome{upstream: overtaken})
				}
				return o.reply, nil
			}
			waiting, err = slices.Delete(waiting, i, i+1), o.err
		}
	}
}

// recordOutcome tracks which upstreams do not respond at all.
func (f *forwarder) recordOutcome(o outcome) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if o.reply == nil {
		f.unresponsive[o.upstream] = time.Now()
	} else {
		delete(f.unresponsive, o.upstream)
	}
}

// unresponsiveLast moves the upstreams that recently failed to respond to the end.
func (f *forwarder) unresponsiveLast(upstreams []netip.AddrPort) []netip.AddrPort {
	f.mu.Lock()
	defer f.mu.Unlock()
	var answer, unresponsive []netip.AddrPort
	for _, u := range upstreams {
		if since, ok := f.unresponsive[u]; ok && time.Since(since) < unresponsiveFor {
			unresponsive = append(unresponsive, u)
		} else {
			answer = append(answer, u)
		}
	}
	return slices.Concat(answer, unresponsive)
}
