package sdk

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/randtest"
)

func TestOnlyRedialsToAFullListenQueueAreLimited(t *testing.T) {
	const searches = 20
	for failure, limited := range map[error]bool{os.ErrDeadlineExceeded: true, syscall.ECONNREFUSED: false, syscall.EHOSTUNREACH: false} {
		randtest.Bubble(t, func(t *testing.T) {
			var dials atomic.Int64
			l := newLinks([]string{"a:1"}, func(context.Context, string) (net.Conn, error) {
				dials.Add(1)
				return nil, failure
			}, nil)
			s, k := search{cfg: Config{TLS: &tls.Config{}}, links: l}, &link{address: "a:1", owner: l}
			k.acknowledged.Store(true)
			for range searches {
				s.better(t.Context(), k, silent)
				time.Sleep(time.Second)
			}
			if n := dials.Load(); n < searchBurst || (limited && n > 2*searchBurst) || (!limited && n != searches) {
				t.Errorf("%v: %d searches dialed %d times", failure, searches, n)
			}
		})
	}
}
