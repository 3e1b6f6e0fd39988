//go:build !linux

package retention

import "time"

// suspended is unknown here, so a suspend looks like a step.
func suspended() time.Duration { return 0 }
