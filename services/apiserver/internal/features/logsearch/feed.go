package logsearch

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/process/wait"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

const (
	// connectTimeout is how long a node may take for its first response, and silenceTimeout for a later one.
	connectTimeout = 5 * time.Second
	silenceTimeout = 15 * time.Second
	// reconnectInterval is how often a following search calls the nodes that have failed or are new.
	reconnectInterval = 3 * time.Second
)

var errUnreachable = errors.New("unreachable")

// feed is one node's part of a search. It lasts across several calls if the search follows.
type feed struct {
	*run
	node string
	// history has the responses with the node's existing lines, and is closed after them.
	history chan *logsv1.ScanResponse
	// lines is the rest of the response that run.history is merging.
	lines   []*logsv1.Line
	calling atomic.Bool

	// What follows belongs to the current call.
	out chan *logsv1.ScanResponse // history, and later live
	// resume is where the next call continues: a node sends its lines in order.
	resume time.Time
	warned bool
}

// newFeed returns a feed that starts with the existing lines, or only has those since the search began.
func (r *run) newFeed(node string, existing bool) *feed {
	f := &feed{run: r, node: node, history: make(chan *logsv1.ScanResponse, 1), out: r.live}
	if existing {
		f.out = f.history
	}
	if since := r.query.GetSince(); since != nil {
		f.resume = since.AsTime()
	}
	if !existing {
		f.advance(r.began)
	}
	return f
}

func (f *feed) advance(to time.Time) {
	if to.After(f.resume) {
		f.resume = to
	}
}

// start calls the node in the background, unless a call is in progress.
func (f *feed) start(ctx context.Context, address string) {
	if f.calling.Swap(true) {
		return
	}
	f.calls.Go(func() {
		defer f.calling.Store(false)
		if err := f.call(ctx, address); err != nil && !f.warned && ctx.Err() == nil {
			f.warned = true
			_ = f.deliver(ctx, &logsv1.ScanResponse{Warnings: []string{warning(f.node, err)}})
		}
		if f.out == f.history && f.query.Tail != nil {
			f.advance(f.began) // The tail is over; do not continue with all older lines.
		}
		f.endHistory()
	})
}

func (f *feed) endHistory() {
	if f.out == f.history {
		close(f.history)
		f.out = f.live
	}
}

func (f *feed) call(ctx context.Context, address string) error {
	if address == "" {
		return errUnreachable
	}
	select {
	case f.dials <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	connected := sync.OnceFunc(func() { <-f.dials })
	defer connected()
	q := proto.CloneOf(f.query)
	if f.out == f.live {
		q.Tail, q.Since = nil, timestamppb.New(f.resume)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(connectTimeout, cancel)
	defer silence.Stop()
	return f.cluster.ScanLogs(ctx, f.node, address, &logsv1.ScanRequest{Query: q, CreatedSince: f.createdSince}, func(response *logsv1.ScanResponse) error {
		connected()
		silence.Stop() // Waiting for the client or for other nodes is not this node's fault.
		defer silence.Reset(silenceTimeout)
		return f.receive(ctx, response)
	})
}

func (f *feed) receive(ctx context.Context, response *logsv1.ScanResponse) error {
	var next time.Time
	for _, line := range response.GetLines() {
		line.Node, next = f.node, line.GetTime().AsTime().Add(time.Nanosecond)
	}
	for i, text := range response.GetWarnings() {
		response.Warnings[i] = "node " + f.node + ": " + text
	}
	caughtUp := response.GetCaughtUp()
	if len(response.GetLines())+len(response.GetWarnings()) > 0 || (caughtUp != nil && f.out == f.history) {
		if err := f.deliver(ctx, response); err != nil {
			return err
		}
	}
	f.advance(next)
	if caughtUp != nil {
		f.advance(caughtUp.GetTime().AsTime())
		f.warned = false
		f.endHistory()
	}
	return nil
}

func (f *feed) deliver(ctx context.Context, response *logsv1.ScanResponse) error {
	select {
	case f.out <- response:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// reconnect keeps a following search connected to all nodes, until ctx ends.
func (r *run) reconnect(ctx context.Context, initial []*feed) {
	feeds := map[string]*feed{}
	for _, f := range initial {
		feeds[f.node] = f
	}
	for wait.Sleep(ctx, reconnectInterval) {
		nodes, _ := r.cluster.Nodes(ctx) // Without a quorum, the calls in progress continue.
		for _, node := range nodes {
			if feeds[node.Name] == nil {
				feeds[node.Name] = r.newFeed(node.Name, false)
			}
			feeds[node.Name].start(ctx, node.Address)
		}
	}
}

// warning describes a node's failure without addresses or paths, which the user may not be allowed to know.
func warning(node string, err error) string {
	reason := "it is unreachable or does not respond"
	switch status.Code(err) {
	case codes.ResourceExhausted, codes.InvalidArgument:
		reason = status.Convert(err).Message()
	case codes.Internal:
		reason = "it cannot read its log archive"
	}
	return fmt.Sprintf("logs from node %s are missing: %s", node, reason)
}
