package logsearch_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/security/access"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/logsearch"
)

type agent func(ctx context.Context, r *logsv1.ScanRequest, send func(*logsv1.ScanResponse) error) error

// cluster allows "admin" everything, and any other user the namespace with the user's name.
type cluster struct {
	mu      sync.Mutex
	agents  map[string]agent // nil for an unreachable node
	revoked atomic.Bool
}

var errForbidden = errors.New("forbidden")

func (c *cluster) Authorize(ctx context.Context, namespace, _ string) error {
	if user, _ := access.UserFrom(ctx); c.revoked.Load() || (user.Name != "admin" && user.Name != namespace) {
		return errForbidden
	}
	return nil
}

func (c *cluster) NamespaceCreated(context.Context, string) (time.Time, error) {
	return time.Unix(7, 0), nil
}

func (c *cluster) Nodes(context.Context) (nodes []logsearch.Node, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(c.agents)) {
		nodes = append(nodes, logsearch.Node{Name: name})
		if c.agents[name] != nil {
			nodes[len(nodes)-1].Address = name
		}
	}
	return nodes, nil
}

func (c *cluster) ScanLogs(ctx context.Context, node, _ string, r *logsv1.ScanRequest, send func(*logsv1.ScanResponse) error) error {
	c.mu.Lock()
	scan := c.agents[node]
	c.mu.Unlock()
	return scan(ctx, r, send)
}

func line(at time.Time, text any) *logsv1.ScanResponse {
	return &logsv1.ScanResponse{Lines: []*logsv1.Line{{Time: timestamppb.New(at), Text: fmt.Append(nil, text)}}}
}

func caughtUp() *logsv1.ScanResponse {
	return &logsv1.ScanResponse{CaughtUp: &logsv1.CaughtUp{Time: timestamppb.Now(), Pods: 1}}
}

// having returns an agent with a line at each of these seconds.
func having(seconds ...int64) agent {
	return func(_ context.Context, _ *logsv1.ScanRequest, send func(*logsv1.ScanResponse) error) error {
		for _, s := range seconds {
			if err := send(line(time.Unix(s, 0), s)); err != nil {
				return err
			}
		}
		return send(caughtUp())
	}
}

func silent(ctx context.Context, _ *logsv1.ScanRequest, _ func(*logsv1.ScanResponse) error) error {
	<-ctx.Done()
	return ctx.Err()
}

func search(ctx context.Context, s *logsearch.Searcher, user string, q *logsv1.Query) (lines, warnings []string, err error) {
	q.Namespace = "shop"
	err = s.Search(access.WithUser(ctx, access.User{Name: user}), q, func(r *logsv1.SearchResponse) error {
		for _, l := range r.GetLines() {
			lines = append(lines, l.GetNode()+string(l.GetText()))
		}
		warnings = append(warnings, r.GetWarnings()...)
		return nil
	})
	return lines, warnings, err
}

func TestMergeWithFailedNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := logsearch.New(&cluster{agents: map[string]agent{
			"a": having(1, 4, 5), "b": having(2, 3, 6), "c": having(), "dead": nil, "silent": silent,
		}})
		for want, q := range map[string]*logsv1.Query{"a1 b2 b3 a4 a5 b6": {}, "a5 b6": {Tail: proto.Int32(2)}} {
			start := time.Now()
			lines, warnings, err := search(t.Context(), s, "shop", q)
			if err != nil || strings.Join(lines, " ") != want || time.Since(start) != 5*time.Second {
				t.Errorf("got %q, %v after %v; want %q", lines, err, time.Since(start), want)
			}
			if len(warnings) != 2 || !strings.Contains(warnings[0], "dead") || !strings.Contains(warnings[1], "silent") {
				t.Errorf("warnings: %q", warnings)
			}
		}
	})
}

func TestOnlyClusterWideReadersSeeEarlierNamespaces(t *testing.T) {
	s := logsearch.New(&cluster{agents: map[string]agent{"a": func(_ context.Context, r *logsv1.ScanRequest, send func(*logsv1.ScanResponse) error) error {
		return send(line(time.Now(), r.GetCreatedSince().GetSeconds()))
	}}})
	for user, want := range map[string]string{"admin": "[a0] <nil>", "shop": "[a7] <nil>", "bank": "[] forbidden"} {
		if lines, _, err := search(t.Context(), s, user, &logsv1.Query{}); fmt.Sprint(lines, err) != want {
			t.Errorf("%s got %q, %v; want %s", user, lines, err, want)
		}
	}
}

// ticking returns an agent with a line for each second after start. Each call fails after three lines.
func ticking(start time.Time) agent {
	return func(ctx context.Context, r *logsv1.ScanRequest, send func(*logsv1.ScanResponse) error) error {
		for i, sent := 1, 0; sent < 3; i++ {
			at := start.Add(time.Duration(i) * time.Second)
			if at.Before(r.GetQuery().GetSince().AsTime()) {
				continue
			}
			if at.After(time.Now()) {
				_ = send(caughtUp())
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(time.Until(at)):
			}
			_ = send(line(at, i))
			sent++
		}
		return status.Error(codes.Unavailable, "killed")
	}
}

func TestFollowResumesNodesAndEndsWithThePermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		c := &cluster{agents: map[string]agent{"a": ticking(start)}}
		time.AfterFunc(2*time.Second, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.agents["b"] = ticking(start)
		})
		time.AfterFunc(30500*time.Millisecond, func() { c.revoked.Store(true) })
		lines, warnings, err := search(t.Context(), logsearch.New(c), "shop", &logsv1.Query{Follow: true})
		if !errors.Is(err, errForbidden) || len(warnings) == 0 {
			t.Errorf("got %v with warnings %q", err, warnings)
		}
		seen := map[byte]int{}
		for _, l := range lines {
			seen[l[0]]++
			if l[1:] != fmt.Sprint(seen[l[0]]) {
				t.Fatalf("a gap or a duplicate at %s in %q", l, lines)
			}
		}
		if seen['a'] < 10 || seen['b'] < 10 {
			t.Errorf("got only %q", lines)
		}
	})
}

func TestWaitingForTheClientHasNoTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, lines := logsearch.New(&cluster{agents: map[string]agent{"a": having(1, 2, 3, 4, 5, 6, 7, 8, 9)}}), 0
		err := s.Search(access.WithUser(t.Context(), access.User{Name: "shop"}), &logsv1.Query{Namespace: "shop"}, func(r *logsv1.SearchResponse) error {
			time.Sleep(time.Hour)
			lines += len(r.GetLines())
			return nil
		})
		if err != nil || lines != 9 {
			t.Errorf("got %d lines and %v", lines, err)
		}
	})
}

func TestLimitsOfTimeAndConcurrency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := logsearch.New(&cluster{agents: map[string]agent{"busy": func(ctx context.Context, _ *logsv1.ScanRequest, send func(*logsv1.ScanResponse) error) error {
			for ; ctx.Err() == nil; time.Sleep(time.Second) {
				_ = send(&logsv1.ScanResponse{})
			}
			return ctx.Err()
		}}})
		var searches sync.WaitGroup
		for range 16 {
			searches.Go(func() {
				if _, _, err := search(t.Context(), s, "shop", &logsv1.Query{}); !apierrors.IsTimeout(err) || !strings.Contains(err.Error(), "limit of 2m") {
					t.Errorf("an endless search: %v", err)
				}
			})
		}
		synctest.Wait()
		if _, _, err := search(t.Context(), s, "shop", &logsv1.Query{}); !apierrors.IsTooManyRequests(err) {
			t.Errorf("one search too many: %v", err)
		}
		searches.Wait()
		if _, _, err := search(t.Context(), s, "shop", &logsv1.Query{}); !apierrors.IsTimeout(err) {
			t.Errorf("a later search: %v", err)
		}
	})
}

func TestSearchEndsAtItsLimits(t *testing.T) {
	mebibyte := make([]byte, 1<<20-1) // and a newline
	for _, c := range []struct {
		bytes, seconds int
		want           string
	}{{256 << 20, 119, "<nil>"}, {256<<20 + 1, 0, "limit of 256 MiB"}, {256 << 20, 121, "limit of 2m"}} {
		synctest.Test(t, func(t *testing.T) {
			scan := func(ctx context.Context, _ *logsv1.ScanRequest, send func(*logsv1.ScanResponse) error) error {
				for left := c.bytes; left > 0; left -= 1 << 20 {
					_ = send(&logsv1.ScanResponse{Lines: []*logsv1.Line{{Text: mebibyte[:min(left, 1<<20)-1]}}})
				}
				for i := 0; i < c.seconds && ctx.Err() == nil; i++ {
					time.Sleep(time.Second)
					_ = send(&logsv1.ScanResponse{})
				}
				return send(caughtUp())
			}
			s, lines := logsearch.New(&cluster{agents: map[string]agent{"a": scan}}), 0
			ctx := access.WithUser(t.Context(), access.User{Name: "shop"})
			err := s.Search(ctx, &logsv1.Query{Namespace: "shop"}, func(r *logsv1.SearchResponse) error { lines += len(r.GetLines()); return nil })
			if lines != 256 || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%+v: got %d lines and %v", c, lines, err)
			}
		})
	}
}
