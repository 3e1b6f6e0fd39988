package streams_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"
	"google.golang.org/grpc/test/bufconn"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard/streams"
)

// server serves watches whose resource names their behaviour.
type server struct {
	t        *testing.T
	listener *bufconn.Listener
	revoked  atomic.Bool
	running  atomic.Int32
}

func run(t *testing.T, test func(*server)) {
	synctest.Test(t, func(t *testing.T) {
		s := &server{t: t, listener: bufconn.Listen(64 << 10)}
		front := &http.Server{Handler: streams.Handler{API: s, Verify: func(_ context.Context, token string) error {
			if token != "good" || s.revoked.Load() {
				return errors.New("invalid")
			}
			return nil
		}}}
		var serving sync.WaitGroup
		serving.Go(func() { _ = front.Serve(s.listener) })
		defer serving.Wait()
		defer front.Close()
		test(s)
	})
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.running.Add(1)
	defer s.running.Add(-1)
	write := func(text string) bool { _, err := io.WriteString(w, text); return err == nil }
	switch strings.TrimPrefix(r.URL.Path, "/api/v1/") {
	case "split":
		_ = write(`{"a"`) && write(":1}\n\n{\"b\":2}\n{\"c\"") && write(":3}")
	case "denied":
		w.WriteHeader(http.StatusForbidden)
		write("{\n\"code\": 403}\n")
	case "expired":
		w.WriteHeader(http.StatusUnauthorized)
	case "failing":
		write("1\n" + `{"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure","code":410}` + "\n")
	case "malformed":
		write(`1,"id":2` + "\n")
	case "huge":
		for write(strings.Repeat("1", 1<<20)) {
			continue
		}
	case "aborted":
		panic(http.ErrAbortHandler)
	case "endless":
		for write(`"` + strings.Repeat("a", 1000) + "\"\n") {
			continue
		}
	default:
		<-r.Context().Done()
	}
}

func (s *server) dial(protocols ...string) (*websocket.Conn, error) {
	dialer := websocket.Dialer{Subprotocols: protocols, NetDial: func(string, string) (net.Conn, error) { return s.listener.Dial() }}
	conn, response, err := dialer.Dial("ws://server"+streams.Path, nil)
	if response != nil {
		_ = response.Body.Close()
	}
	return conn, err
}

type client struct {
	*websocket.Conn
	t *testing.T
}

func (s *server) connect() client {
	conn, err := s.dial("base64url.bearer.authorization.k8s.io.Z29vZA", "muster.streams.v1")
	if err != nil || conn.Subprotocol() != "muster.streams.v1" {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = conn.Close() })
	return client{conn, s.t}
}

func (c client) send(format string, args ...any) {
	if err := c.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, format, args...)); err != nil {
		c.t.Fatal(err)
	}
}

func (c client) watch(id int, resource string) {
	c.send(`{"id":%d,"method":"GET","path":"/api/v1/%s?watch=true"}`, id, resource)
}

// expect reads until a stream or the connection ends.
func (c client) expect(want string) {
	c.t.Helper()
	var got string
	for end := false; !end; {
		var f struct {
			ID    int
			Data  any
			End   bool
			Error metav1.Status
		}
		err, closed := c.ReadJSON(&f), (*websocket.CloseError)(nil)
		end = f.End || err != nil
		switch {
		case errors.As(err, &closed):
			got += fmt.Sprint("closed ", closed.Code)
		case end:
			got += fmt.Sprint(f.ID, " ends ", f.Error.Code)
		default:
			got += fmt.Sprint(f.Data, " ")
		}
	}
	if got != want {
		c.t.Errorf("got %q, want %q", got, want)
	}
}

func TestStreams(t *testing.T) {
	run(t, func(s *server) {
		c := s.connect()
		for i, test := range [][2]string{
			{"split", "map[a:1] map[b:2] map[c:3] 1 ends 0"}, {"denied", "2 ends 403"}, {"failing", "1 3 ends 410"}, {"malformed", "4 ends 500"},
			{"huge", "5 ends 413"}, {"aborted", "6 ends 503"}, {"nodes/n/proxy", "7 ends 400"},
		} {
			c.watch(i+1, test[0])
			c.expect(test[1])
		}
		for i, target := range []string{
			`"GET","path":"/api/v1/pods"`, `"DELETE","path":"/api/v1/pods?watch=true"`, `"GET","path":"/muster/streams?watch=true"`,
			`"GET","path":"//server/api/v1/pods?watch=true"`, `"POST","path":"/muster/rpc/muster.edit.v1.EditService/Apply"`,
		} {
			c.send(`{"id":%d,"method":%s}`, i+10, target)
			c.expect(fmt.Sprint(i+10, " ends 400"))
		}
		c.watch(20, "expired")
		c.expect("closed 1008")
	})
}

func TestLimits(t *testing.T) {
	run(t, func(s *server) {
		c := s.connect()
		for id := range 101 {
			c.watch(id+1, "idle")
		}
		c.expect("101 ends 429")
		c.send(`{"id":7,"cancel":true}`)
		c.expect("7 ends 0")
		c.watch(8, "idle") // in use
		c.expect("closed 1001")
		c = s.connect()
		c.watch(1, strings.Repeat("a", 64<<10))
		c.expect("closed 1009")
		synctest.Wait()
		if s.running.Load() != 0 {
			s.t.Errorf("%d streams outlive their connection", s.running.Load())
		}
	})
}

func TestTokenIsCheckedWhileConnected(t *testing.T) {
	run(t, func(s *server) {
		for _, token := range []string{"", "base64url.bearer.authorization.k8s.io.YmFk"} {
			if _, err := s.dial("muster.streams.v1", token); err == nil {
				s.t.Errorf("connected with %q", token)
			}
		}
		c := s.connect()
		c.watch(1, "idle")
		if _, heartbeat, err := c.ReadMessage(); string(heartbeat) != "{}" {
			s.t.Fatalf("got %q, %v", heartbeat, err)
		}
		synctest.Wait()
		s.revoked.Store(true)
		time.Sleep(6 * time.Second)
		if s.running.Load() != 0 {
			s.t.Error("the stream outlives its token")
		}
	})
}

func TestStalledClientBlocksOnlyItself(t *testing.T) {
	run(t, func(s *server) {
		s.connect().watch(1, "endless")
		synctest.Wait()
		c := s.connect()
		c.watch(1, "denied")
		c.expect("1 ends 403")
		if s.running.Load() != 1 {
			s.t.Error("the stalled stream has already ended")
		}
		time.Sleep(33 * time.Second)
		if s.running.Load() != 0 {
			s.t.Error("the stalled client is still connected")
		}
	})
}
