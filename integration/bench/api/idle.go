package api

import (
	"context"
	"fmt"
	"time"

	"github.com/musterhq/muster/integration/bench/load"
)

const (
	// idlePeriod covers two rounds of summaries, and one of Go's periodic garbage collections.
	idlePeriod = 2 * time.Minute
	idlePods   = 50
)

// idleAgents measures a server whose agents are all connected, but have nothing to do.
func idleAgents(ctx context.Context, b *bed) ([]Figure, error) {
	if err := b.connectWith(ctx, idlePods); err != nil {
		return nil, err
	}
	b.progress("waiting for the first summaries")
	for begin := time.Now(); b.fleet.Unread() > 0; {
		if time.Since(begin) > 2*idlePeriod {
			return nil, fmt.Errorf("the server has not read the metrics of %d nodes", b.fleet.Unread())
		}
		if err := load.Pause(ctx, time.Second); err != nil {
			return nil, err
		}
	}
	b.progress("idling")
	return b.idleFor(ctx, idlePeriod)
}
