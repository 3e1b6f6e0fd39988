package fanout

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/timeseries"
)

const (
	// parallelCalls is how many members one selector queries at a time.
	parallelCalls = 64
	// connectTimeout is how long a member may take to accept a connection. After that, all queries skip it
	// for skipSilent. A slow call has no such effect, because the query may be the cause.
	connectTimeout = 2 * time.Second
	skipSilent     = 15 * time.Second
	// callTimeout is how long a member may take to respond.
	callTimeout = 5 * time.Second
	// maxBytesPerMember limits a member's labels and compressed samples for one selector.
	maxBytesPerMember = 32 << 20
	// MaxBytes is the budget for all selectors of a query, which callers set with timeseries.WithBudget.
	MaxBytes = 128 << 20
)

// limitError fails a query.
type limitError string

func (e limitError) Error() string {
	return "the query exceeds " + string(e) + "; add label matchers, shorten the range, or query the one-minute summaries"
}

var (
	errTooManySeries = limitError(fmt.Sprintf("the limit of %d series", MaxSeries))
	errDown          = errors.New("down")
)

// Omission is the warning about a member that has not responded.
type Omission struct{ Member, Reason string }

func (o Omission) Error() string { return "the results omit " + o.Member + ": " + o.Reason }

// each calls the members in parallel, and returns their results in order. A member that fails has the zero
// result and a warning.
func each[T any](ctx context.Context, q *querier, members []Member, mint, maxt int64,
	call func(context.Context, Member, storage.Querier) (T, error),
) ([]T, annotations.Annotations, error) {
	results, failures := make([]T, len(members)), make([]error, len(members))
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(parallelCalls)
	for i, m := range members {
		if known, ok := q.failed.Load(m.String()); ok {
			failures[i] = known.(error)
			continue
		}
		group.Go(func() error {
			if m.Connect == nil {
				defer Meter(ctx)()
			}
			var result T
			err := q.with(running, m, mint, maxt, func(ctx context.Context, from storage.Querier) (err error) {
				result, err = call(ctx, m, from)
				return err
			})
			switch {
			case err == nil:
				results[i] = result
			case running.Err() != nil:
				return running.Err()
			case errors.Is(err, timeseries.ErrLimit):
				return limitError(fmt.Sprintf("the limit of %d MiB of data from one server or node, or of %d MiB in total, on %s", maxBytesPerMember>>20, MaxBytes>>20, m))
			case errors.As(err, new(limitError)), m.Connect == nil:
				return err
			default:
				failures[i] = Omission{Member: m.String(), Reason: reasonOf(err)}
				q.failed.Store(m.String(), failures[i])
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, nil, err
	}
	var warnings annotations.Annotations
	for _, failure := range failures {
		if failure != nil {
			warnings.Add(failure)
		}
	}
	return results, warnings, nil
}

// reasonOf describes a member's failure. It never quotes the member, whose text could name anything.
func reasonOf(err error) string {
	switch {
	case errors.Is(err, errDown):
		return "it is unreachable"
	case errors.Is(err, context.DeadlineExceeded), status.Code(err) == codes.DeadlineExceeded:
		return fmt.Sprintf("it did not respond within %s", callTimeout)
	case status.Code(err) == codes.Unimplemented:
		return "its metrics history is disabled"
	}
	return fmt.Sprintf("the call failed (%s)", status.Code(err))
}

// with passes a member's store to use.
func (c *Cluster) with(ctx context.Context, m Member, mint, maxt int64, use func(context.Context, storage.Querier) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	query := func(ctx context.Context, store storage.Queryable) error {
		q, err := store.Querier(mint, maxt)
		if err != nil {
			return err
		}
		defer func() { _ = q.Close() }()
		return use(ctx, q)
	}
	if m.Connect == nil {
		return query(timeseries.WithBudget(ctx, maxBytesPerMember), c.own)
	}
	return c.call(ctx, m, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		return query(ctx, timeseries.Remote(conn))
	})
}
