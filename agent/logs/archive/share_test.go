package archive_test

import (
	"context"
	"os"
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
