package node

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

// Liveness tracks since when gossip has reported nodes as failed. It also runs on standby instances, so that
// a leader elected after a machine failure knows when other nodes failed.
type Liveness struct {
	client *sdk.Client
	log    *slog.Logger

	mu     sync.Mutex
	alive  map[string]struct{} // empty while the watch is down
	failed map[string]time.Time
}

// NewLiveness creates a Liveness; Run starts its watch.
func NewLiveness(client *sdk.Client, logger *slog.Logger) *Liveness {
	return &Liveness{client: client, log: logger.With("component", "nodeliveness"), alive: map[string]struct{}{}, failed: map[string]time.Time{}}
}

// Run watches gossip until ctx is canceled.
func (r *Liveness) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := r.listen(ctx); ctx.Err() == nil { // listen always returns an error.
			r.log.Debug("node liveness watch failed, retrying", "error", err)
		}
		wait.Sleep(ctx, hintRetry)
	}
	return nil
}

func (r *Liveness) listen(ctx context.Context) error {
	stream, err := clusterv1.NewClusterServiceClient(r.client.Conn()).WatchLiveness(ctx, &clusterv1.WatchLivenessRequest{})
	if err != nil {
		return err
	}
	defer r.clearAlive()
	for {
		resp, err := stream.Recv()
		if err != nil {
			return err
		}
		r.update(resp.GetNodes(), time.Now())
	}
}

// clearAlive forgets which nodes are alive, because the watch has ended.
func (r *Liveness) clearAlive() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.alive)
}

// update records state changes.
func (r *Liveness) update(nodes []*clusterv1.NodeLiveness, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range nodes {
		if n.GetState() == clusterv1.LivenessState_LIVENESS_STATE_ALIVE {
			r.alive[n.GetNode()] = struct{}{}
		} else {
			delete(r.alive, n.GetNode())
		}
		if n.GetState() != clusterv1.LivenessState_LIVENESS_STATE_FAILED {
			delete(r.failed, n.GetNode())
		} else if _, known := r.failed[n.GetNode()]; !known {
			r.failed[n.GetNode()] = now
		}
	}
}

// since returns when gossip reported the node as failed.
func (r *Liveness) since(node string) (at time.Time, failed bool) {
	if r == nil {
		return time.Time{}, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	at, failed = r.failed[node]
	return at, failed
}

// isAlive reports whether gossip considers the node alive.
func (r *Liveness) isAlive(node string) bool {
	if r == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.alive[node]
	return ok
}
