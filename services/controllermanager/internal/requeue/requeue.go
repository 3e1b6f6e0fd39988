// Package requeue combines the delays after which a controller must reconcile again.
package requeue

import "time"

// Sooner returns the shorter of two delays. A delay that is not positive requests no reconcile, and 0 is returned if
// neither does.
func Sooner(a, b time.Duration) time.Duration {
	if a <= 0 || b <= 0 {
		return max(a, b, 0)
	}
	return min(a, b)
}
