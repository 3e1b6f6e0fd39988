package autobackup

import (
	"context"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/model/level"
)

// Open waits like a request whose packets are dropped, if the world's fault is "drop".
func (f faulty) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if f.has("drop") {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(30 * time.Second):
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.ErrDeadlineExceeded}
		}
	}
	return f.Storage.Open(ctx, name)
}

func TestABlockedBucketFailsWithinAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, level.Floor)
		w.fail("drop")
		s, _ := w.start("s1", t.TempDir(), time.Hour, true)
		w.now(s)
		w.pass(probeTimeout)
		expectProblem(t, s, "no firewall blocks server s1")
		w.fail("")
		w.now(s)
		expectProblem(t, s, "")
	})
}
