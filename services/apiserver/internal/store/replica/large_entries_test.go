package replica_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

// slow is a connection through which so many bytes pass in a second.
type slow struct {
	net.Conn
	rate  int
	until atomic.Int64 // the deadline of writes, 0 for none
}

func (c *slow) SetDeadline(t time.Time) error {
	return errors.Join(c.SetWriteDeadline(t), c.SetReadDeadline(t))
}

func (c *slow) SetWriteDeadline(t time.Time) error {
	c.until.Store(0)
	if !t.IsZero() {
		c.until.Store(t.UnixNano())
	}
	return c.Conn.SetWriteDeadline(t)
}

func (c *slow) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(len(b)) * time.Second / time.Duration(c.rate))
	if until := c.until.Load(); until > 0 && time.Now().UnixNano() > until {
		return 0, os.ErrDeadlineExceeded
	}
	return c.Conn.Write(b)
}

// throttled starts members on disk that are connected by slow lines.
func throttled(t *testing.T, rate int) *cluster {
	t.Helper()
	n := newNetwork()
	c := &cluster{t: t, network: n}
	for i := range 3 {
		id := fmt.Sprintf("m%d", i+1)
		dial := n.dialer(id)
		c.members = append(c.members, run(t, replica.Config{
			ID: id, ClusterID: "c", Dir: t.TempDir(), Bootstrap: i == 0, Listener: n.listen(id),
			Dial: func(ctx context.Context, address string) (net.Conn, error) {
				conn, err := dial(ctx, address)
				if err != nil {
					return nil, err
				}
				return &slow{Conn: conn, rate: rate}, nil
			},
		}))
	}
	c.join()
	return c
}

// The largest transaction gets to the leader, and from there to the others, though that
// takes longer than an answer usually may.
func TestLargestTransactionPassesASlowLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := throttled(t, 3<<20)
		defer c.stop()
		follower := c.without(c.leader(c.members...))[0]
		follower.write(t, put("x", strings.Repeat("x", replica.TransactionMax-1<<10)))
		sameState(t, c.members...)
	})
}

// A follower that lacks many large entries gets them one after the other. All of them in
// one message would pass in no time that a leader waits.
func TestFollowerCatchesUpOnLargeEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const entries, size, rate = 64, 1 << 20, 8 << 20
		c := throttled(t, rate)
		defer c.stop()
		leader := c.leader(c.members...)
		away := c.without(leader)[0]
		c.network.setCut(away.id, true)
		value := strings.Repeat("x", size)
		for i := range entries {
			leader.write(t, put(fmt.Sprint(i), value))
		}
		c.network.setCut(away.id, false)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := away.Read(ctx); err != nil {
			t.Errorf("after a minute it has %d of %d entries: %v", away.Store().View().Count("pods", "a"), entries, err)
		}
	})
}
