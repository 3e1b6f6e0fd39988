package traffic

import (
	"slices"
	"time"
)

const (
	// maxFailingEndpoints limits the endpoints for which a meter counts failures.
	maxFailingEndpoints = 4
	// endpointMemory is how long an endpoint is counted after its last failure.
	endpointMemory = 2 * time.Minute
)

// failingEndpoints counts the failures of the first few endpoints that have failed recently.
type failingEndpoints []failingEndpoint

type failingEndpoint struct {
	address string
	count   uint64
	last    time.Time
}

func (all *failingEndpoints) add(address string, now time.Time) {
	all.expire(now)
	i := slices.IndexFunc(*all, func(e failingEndpoint) bool { return e.address == address })
	switch {
	case i >= 0:
		(*all)[i].count++
		(*all)[i].last = now
	case len(*all) < maxFailingEndpoints:
		*all = append(*all, failingEndpoint{address: address, count: 1, last: now})
	}
}

func (all *failingEndpoints) expire(now time.Time) {
	*all = slices.DeleteFunc(*all, func(e failingEndpoint) bool { return now.Sub(e.last) > endpointMemory })
}
