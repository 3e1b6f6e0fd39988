package proxy

import "time"

// quietPeriod is how long no client must arrive before a lingering proxy closes its ports.
const quietPeriod = time.Second

// linger waits until accepted stops growing, for at most limit. A node stops sending clients to a terminating
// proxy only after the control plane has updated the EndpointSlice, which a leader election or a slow disk
// delays.
func linger(limit time.Duration, accepted func() uint64) {
	for ; limit > 0; limit -= quietPeriod {
		before := accepted()
		<-time.After(min(limit, quietPeriod))
		if accepted() == before {
			return
		}
	}
}
