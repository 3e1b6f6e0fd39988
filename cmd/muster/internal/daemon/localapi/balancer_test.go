package localapi_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/localapi"
	"github.com/musterhq/muster/internal/testing/poll"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func named(t *testing.T, name string) *httptest.Server {
	t.Helper()
	s := unstarted(t, name)
	s.StartTLS()
	return s
}

func unstarted(t *testing.T, name string) *httptest.Server {
	t.Helper()
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, name)
		if r.URL.Path == "/watch" {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
	}))
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0)
	t.Cleanup(s.Close)
	return s
}

// unready returns a server that responds, but is not ready until becomeReady is called.
func unready(t *testing.T) (_ *httptest.Server, becomeReady func()) {
	t.Helper()
	s := unstarted(t, "unready")
	var ready atomic.Bool
	s.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !ready.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	s.StartTLS()
	return s, func() { ready.Store(true) }
}

// watch returns a ready server's response, which has begun and does not end.
func watch(t *testing.T, c *http.Client, address string) (response *http.Response) {
	t.Helper()
	poll.NoError(t, func() (err error) {
		response, err = c.Get("https://" + address + "/watch")
		if err == nil && response.StatusCode != http.StatusOK {
			return errors.Join(errors.New("the unready server has responded"), response.Body.Close())
		}
		return err
	})
	return response
}

// client makes a connection for each request, as a kubectl command does.
func client(t *testing.T) *http.Client {
	t.Helper()
	return &http.Client{
		Timeout:   poll.Limit,
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
	}
}

func ask(c *http.Client, address string) (string, error) {
	response, err := c.Get("https://" + address)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

// balanced runs a balancer before the servers until end is called, or the test is
// over, and returns its address.
func balanced(t *testing.T, servers ...*httptest.Server) (address string, end func()) {
	t.Helper()
	return balancedBy(t, func() []string { return addresses(servers...) })
}

func addresses(servers ...*httptest.Server) []string {
	var out []string
	for _, s := range servers {
		out = append(out, s.Listener.Addr().String())
	}
	return out
}

func balancedBy(t *testing.T, servers func() []string) (address string, end func()) {
	t.Helper()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() {
		done <- localapi.New(slog.New(slog.DiscardHandler), servers).Run(ctx, lis)
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return lis.Addr().String(), cancel
}

func TestBalancer(t *testing.T) {
	a, b := named(t, "a"), named(t, "b")
	address, cancel := balanced(t, a, b)
	c := client(t)
	for _, want := range []string{"a", "b"} {
		poll.NoError(t, func() error {
			got, err := ask(c, address)
			if err == nil && got != want {
				err = fmt.Errorf("%s answered, not %s", got, want)
			}
			return err
		})
	}

	// A watch on a server that dies ends, instead of hanging.
	watching := make(chan error, 2)
	for range 2 {
		response, err := c.Get("https://" + address + "/watch")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			defer response.Body.Close()
			_, err := io.ReadAll(response.Body)
			watching <- err
		}()
	}
	a.CloseClientConnections()
	a.Listener.Close()
	_ = <-watching // cut off or ended, either is an end
	for range 10 {
		if got, err := ask(c, address); err != nil || got != "b" {
			t.Errorf("after the loss of a: %q, %v", got, err)
		}
	}
	cancel()
	_ = <-watching // cut off or ended, either is an end
}

// door is a listener with which something else can be done than to accept.
type door struct {
	net.Listener
	instead atomic.Pointer[func(*net.TCPConn)]
}

func (d *door) Accept() (net.Conn, error) {
	for {
		conn, err := d.Listener.Accept()
		instead := d.instead.Load()
		if err != nil || instead == nil {
			return conn, err
		}
		(*instead)(conn.(*net.TCPConn))
	}
}

func reset(conn *net.TCPConn) {
	_ = conn.SetLinger(0)
	_ = conn.Close()
}

// A server that ends takes no more connections, and answers what it was asked. One
// that is paused answers nothing: who asked it is to ask another one.
func TestBalancerDisconnectsUnresponsiveServer(t *testing.T) {
	for name, tt := range map[string]struct {
		instead func(*net.TCPConn) // nil closes the door
		cut     bool
	}{
		"refuses":   {},
		"resets":    {instead: reset},
		"hangs up":  {instead: func(c *net.TCPConn) { _ = c.CloseWrite(); t.Cleanup(func() { _ = c.Close() }) }},
		"is silent": {instead: func(c *net.TCPConn) { t.Cleanup(func() { _ = c.Close() }) }, cut: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := unstarted(t, "a")
			door := &door{Listener: s.Listener}
			s.Listener = door
			s.Config.SetKeepAlivesEnabled(false) // what looks comes by the door
			s.StartTLS()
			spare, becomeReady := unready(t)
			address, _ := balanced(t, s, spare)
			c := client(t)
			response := watch(t, c, address)
			defer response.Body.Close()
			becomeReady()
			ended := make(chan error, 1)
			go func() {
				_, err := io.ReadAll(response.Body)
				ended <- err
			}()
			if tt.instead == nil {
				door.Close()
			} else {
				door.instead.Store(&tt.instead)
			}
			patience := 500 * time.Millisecond // it has looked again
			if tt.cut {
				patience = poll.Limit
			}
			select {
			case err := <-ended:
				if !tt.cut {
					t.Errorf("the answer was cut off: %v", err)
				}
			case <-time.After(patience):
				if tt.cut {
					t.Error("the answer was not cut off")
				}
				s.CloseClientConnections()
				<-ended
			}
			if got, err := ask(c, address); err == nil && got == "a" {
				t.Error("the server still gets new connections")
			}
		})
	}
}

// The connection of what looks is kept, so a pause is to be noticed on that, too.
func TestBalancerDisconnectsPausedServer(t *testing.T) {
	t.Parallel()
	s := unstarted(t, "a")
	var paused atomic.Bool
	answer := s.Config.Handler
	s.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if paused.Load() {
			<-r.Context().Done()
			return
		}
		answer.ServeHTTP(w, r)
	})
	s.StartTLS()
	spare, becomeReady := unready(t)
	address, _ := balanced(t, s, spare)
	response := watch(t, client(t), address)
	defer response.Body.Close()
	becomeReady()
	paused.Store(true)
	if _, err := io.ReadAll(response.Body); err == nil || os.IsTimeout(err) {
		t.Errorf("the response was not cut off: %v", err)
	}
}

// A busy server misses checks. Its requests continue, although another server is ready.
func TestBalancerToleratesMissedChecks(t *testing.T) {
	t.Parallel()
	busy, recovered := unstarted(t, "busy"), make(chan struct{})
	spare, becomeReady := unready(t)
	var working atomic.Bool
	var checks atomic.Int32
	busy.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/":
			becomeReady()
			working.Store(true)
			select {
			case <-recovered:
				_, _ = io.WriteString(w, "busy")
			case <-r.Context().Done():
			}
		case !working.Load():
		case checks.Add(1) <= 2:
			<-r.Context().Done()
		case checks.Load() == 3:
			close(recovered)
		}
	})
	busy.StartTLS()
	address, _ := balanced(t, busy, spare)
	poll.NoError(t, func() error {
		got, err := ask(client(t), address)
		if err != nil {
			t.Fatalf("the request was cut off: %v", err)
		}
		if got != "busy" {
			return errors.New("another server has responded")
		}
		return nil
	})
}

// A server that hangs up on a client before it has said anything had closed its
// door when the client came. The client is led to another one and does not notice.
func TestBalancerReplaysClientHello(t *testing.T) {
	const marked = "marked"
	a, b := unstarted(t, "a"), named(t, "b")
	a.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if hello.ServerName == marked { // the balancer's own are not
			reset(hello.Conn.(*net.TCPConn))
		}
		return nil, nil
	}}
	a.StartTLS()
	address, _ := balanced(t, a, b)
	c := client(t)
	for _, want := range []string{"a", "b"} {
		poll.NoError(t, func() error {
			got, err := ask(c, address)
			if err == nil && got != want {
				err = fmt.Errorf("%s answered, not %s", got, want)
			}
			return err
		})
	}
	c.Transport.(*http.Transport).TLSClientConfig.ServerName = marked
	for range 10 {
		if got, err := ask(c, address); err != nil || got != "b" {
			t.Errorf("%q, %v", got, err)
		}
	}
}

// Servers come and go while the balancer runs, and one that has no leader yet would only
// refuse what it is asked.
func TestBalancerFollowsTheList(t *testing.T) {
	t.Parallel()
	a, b, c := named(t, "a"), unstarted(t, "b"), named(t, "c")
	answer := b.Config.Handler
	b.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		answer.ServeHTTP(w, r)
	})
	b.StartTLS()
	var list atomic.Pointer[[]string]
	set := func(servers ...*httptest.Server) { all := addresses(servers...); list.Store(&all) }
	set(a)
	address, _ := balancedBy(t, func() []string { return *list.Load() })
	all := client(t)
	for want, servers := range map[string][]*httptest.Server{"a": {a}, "b": {b}, "c": {b, c}} {
		set(servers...)
		for range 4 {
			if got, err := ask(all, address); err != nil || got != want {
				t.Errorf("%q, %v, want %s", got, err, want)
			}
		}
	}
}
