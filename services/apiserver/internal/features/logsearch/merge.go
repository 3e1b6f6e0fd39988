package logsearch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/logquery"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

const (
	// maxBytes bounds the text of the existing lines that one search returns.
	maxBytes = 256 << 20
	// maxDials is how many nodes a search connects to at a time.
	maxDials = 128
)

var errTooSlow = errors.New("too slow")

// run is one search.
type run struct {
	cluster      Cluster
	query        *logsv1.Query
	createdSince *timestamppb.Timestamp
	send         func(*logsv1.SearchResponse) error
	began        time.Time
	calls        sync.WaitGroup
	dials        chan struct{}
	// live has the nodes' responses after their existing lines.
	live chan *logsv1.ScanResponse

	// What follows belongs to history.
	response    *logsv1.SearchResponse
	size, total int
	pods        int32
	// timeLeft is how much longer the nodes may take. Waiting for the client, such as a pager, does not count.
	timeLeft time.Duration
}

func newRun(cluster Cluster, q *logsv1.Query, send func(*logsv1.SearchResponse) error) *run {
	return &run{
		cluster: cluster, query: q, send: send, began: time.Now(), timeLeft: logquery.MaxDuration,
		dials: make(chan struct{}, maxDials), live: make(chan *logsv1.ScanResponse), response: &logsv1.SearchResponse{},
	}
}

// history merges the nodes' existing lines, and holds about one response of each node.
func (r *run) history(ctx context.Context, feeds []*feed) error {
	var open []*feed // the feed with the oldest line is last
	requeue := func(f *feed) error {
		err := r.await(ctx, f)
		if err == nil && len(f.lines) > 0 {
			i, _ := slices.BinarySearchFunc(open, f.lines[0], func(o *feed, l *logsv1.Line) int { return logquery.Compare(l, o.lines[0]) })
			open = slices.Insert(open, i, f)
		}
		return err
	}
	for _, f := range feeds {
		if err := requeue(f); err != nil {
			return err
		}
	}
	tail := logquery.NewTail(r.query.GetTail())
	for len(open) > 0 {
		f := open[len(open)-1]
		line := f.lines[0]
		open, f.lines = open[:len(open)-1], f.lines[1:]
		if r.query.Tail != nil {
			tail.Add(line)
		} else if err := r.add(line); err != nil {
			return err
		}
		if err := requeue(f); err != nil {
			return err
		}
	}
	lines, warnings := tail.Lines()
	for _, line := range lines {
		if err := r.add(line); err != nil {
			return err
		}
	}
	r.response.Warnings = append(r.response.Warnings, warnings...)
	r.response.CaughtUp = &logsv1.CaughtUp{Time: timestamppb.New(r.began), Pods: r.pods}
	return r.flush()
}

// await waits until a feed has a line or has ended. It first sends the pending lines, because a node may scan
// for a long time.
func (r *run) await(ctx context.Context, f *feed) error {
	for len(f.lines) == 0 {
		if r.size > 0 || len(r.response.GetWarnings()) > 0 {
			if err := r.flush(); err != nil {
				return err
			}
		}
		start := time.Now()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(r.timeLeft):
			return errTooSlow
		case response, ok := <-f.history:
			r.timeLeft -= time.Since(start)
			if !ok {
				return ctx.Err()
			}
			f.lines, r.pods = response.GetLines(), r.pods+response.GetCaughtUp().GetPods()
			r.response.Warnings = append(r.response.Warnings, response.GetWarnings()...)
		}
	}
	return nil
}

func (r *run) add(line *logsv1.Line) error {
	r.total += len(line.GetText()) + 1
	if r.total > maxBytes {
		if err := r.flush(); err != nil {
			return err
		}
		return apierrors.NewRequestEntityTooLargeError(fmt.Sprintf("the log search exceeded the limit of %d MiB; the remaining lines start at %s",
			maxBytes>>20, line.GetTime().AsTime().Format(time.RFC3339Nano)))
	}
	r.response.Lines = append(r.response.Lines, line)
	r.size += logquery.Size(line)
	if r.size >= logquery.BatchBytes {
		return r.flush()
	}
	return nil
}

func (r *run) flush() error {
	err := r.send(r.response)
	r.response, r.size = &logsv1.SearchResponse{}, 0
	return err
}
