package proxy

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/services/ingress/route"
)

func TestDisconnectWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		c := newHTTP1Conn(near, nil)
		defer c.Close()
		ctx := c.context(t.Context())
		// serve handles a slow request with the calls that net/http makes.
		serve := func(client func()) {
			c.begin(true)
			if n, err := c.Read(make([]byte, 1)); n != 0 || err != nil {
				t.Fatalf("net/http's read returned %d, %v", n, err)
			}
			go client()
			time.Sleep(2 * watchDelay)
			c.end(&route.Exchange{})
		}

		serve(func() {})
		serve(func() { _, _ = io.WriteString(far, "GET") })
		next := make([]byte, 3)
		if _, err := io.ReadFull(c, next); err != nil || string(next) != "GET" || ctx.Err() != nil {
			t.Fatalf("a pipelined request begins with %q, %v; context: %v", next, err, ctx.Err())
		}
		serve(func() { far.Close() })
		if ctx.Err() == nil {
			t.Error("the disconnect was not detected")
		}
	})
}
