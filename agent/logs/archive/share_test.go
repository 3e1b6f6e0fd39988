package archive_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

func TestNamespaceCannotTakeAllSearches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, 1<<20)
		n.log(n.pod("shop", "web"), "hello")
		ctx, cancel := context.WithCancel(t.Context())
		var following sync.WaitGroup
		defer following.Wait()
		defer cancel()
		for i := range 65 {
			err := n.Scan(&logsv1.ScanRequest{Query: all("noisy")}, &result{ctx: ctx})
			if rejected := status.Code(err) == codes.ResourceExhausted; rejected != (i == 64) {
				t.Errorf("search %d: %v", i+1, err)
			}
			following.Go(func() {
				_ = n.Scan(&logsv1.ScanRequest{Query: &logsv1.Query{Namespace: "noisy", Follow: true}}, &result{ctx: ctx})
			})
			synctest.Wait()
		}
		n.expect(all("shop"), "hello")
	})
}

func TestNamespaceCannotOpenAllFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, 1<<20)
		p := n.pod("shop", "web")
		for _, entry := range []string{"stdout F first", "stdout F last"} { // All files overlap in time.
			for attempt := range 1025 {
				n.write(p, attempt, entry)
			}
		}
		err := n.Scan(&logsv1.ScanRequest{Query: all("shop")}, &result{ctx: t.Context()})
		if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "share of the node's limit of 2048 open log files") {
			t.Errorf("1,025 files: %v", err)
		}
		n.check(os.Remove(n.live.Path(key(p), "main", 0)))
		if lines := n.scan(&logsv1.ScanRequest{Query: all("shop")}).lines; len(lines) != 2*1024 {
			t.Errorf("1,024 files have %d lines", len(lines))
		}
	})
}

// blocked is the stream of a client that stops reading at the first long line.
type blocked struct{ *result }

func (b blocked) Send(response *logsv1.ScanResponse) error {
	if slices.ContainsFunc(response.GetLines(), func(l *logsv1.Line) bool { return len(l.GetText()) > 1<<10 }) {
		<-b.ctx.Done()
	}
	return b.ctx.Err()
}

func TestNodeLimitsOpenFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, 1<<20)
		ctx, cancel := context.WithCancel(t.Context())
		var searching sync.WaitGroup
		defer searching.Wait()
		defer cancel()
		// Each namespace takes half of what is left, which is 2,048 files in total.
		for i, files := range []int{1024, 512, 256, 128, 64, 32, 16, 8, 4, 2, 1, 1} {
			namespace := fmt.Sprint("team", i)
			p := n.pod(namespace, "web")
			for attempt := range files {
				n.write(p, attempt, "stdout F first")
			}
			n.log(p, slices.Repeat([]string{strings.Repeat("x", 32<<10)}, 40)...) // The search blocks while it sends these lines.
			for attempt := range files {
				n.write(p, attempt, "stdout F last")
			}
			searching.Go(func() {
				if err := n.Scan(&logsv1.ScanRequest{Query: all(namespace)}, blocked{&result{ctx: ctx}}); ctx.Err() == nil {
					t.Errorf("the search of %d files has ended: %v", files, err)
				}
			})
			synctest.Wait()
		}
		n.log(n.pod("shop", "web"), "hello")
		if err := n.Scan(&logsv1.ScanRequest{Query: all("shop")}, &result{ctx: ctx}); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("file 2,049: %v", err)
		}
		cancel()
		searching.Wait()
		n.expect(all("shop"), "hello")
	})
}
