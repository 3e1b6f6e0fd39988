package archive_test

import (
	"context"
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
