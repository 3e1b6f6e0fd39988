package node

import (
	"context"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// hintRetry is the delay before the liveness watch is reopened.
const hintRetry = time.Second

// hints probes a node immediately whenever gossip reports a change of it. Gossip can be wrong about an
// overloaded machine, and a recovered node should not wait for its next regular probe.
func (m *Monitor) hints(ctx context.Context) {
	for ctx.Err() == nil {
		err := m.readHints(ctx)
		if ctx.Err() != nil {
			return
		}
		m.log.Warn("node liveness watch failed, retrying", "error", err)
		wait.Sleep(ctx, hintRetry)
	}
}

func (m *Monitor) readHints(ctx context.Context) error {
	stream, err := clusterv1.NewClusterServiceClient(m.client.Conn()).WatchLiveness(ctx, &clusterv1.WatchLivenessRequest{})
	if err != nil {
		return err
	}
	// Skip live nodes in the initial state: every node is probed at startup anyway.
	for first := true; ; first = false {
		resp, err := stream.Recv()
		if err != nil {
			return err
		}
		for _, n := range resp.GetNodes() {
			if !first || n.GetState() != clusterv1.LivenessState_LIVENESS_STATE_ALIVE {
				m.hint(n.GetNode())
			}
		}
	}
}
