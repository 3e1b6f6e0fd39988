package rest_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rest"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

const (
	configMaps = "/api/v1/namespaces/default/configmaps"
	stallLimit = 30 * time.Second
)

// pipes is a listener in memory, so that tests run in virtual time.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if conn, ok := <-p; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error   { close(p); return nil }
func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }

func (p pipes) dial() net.Conn {
	client, server := net.Pipe()
	p <- server
	return client
}

// impatient is a server with large ConfigMaps that disconnects clients after stallLimit. It
// must be used in a synctest bubble.
type impatient struct {
	pipes
	client  *http.Client
	objects *objects.Service
	kind    objects.Target
	gate    *fairness.Gate
	closed  atomic.Int64 // connections
}

func newImpatient(t *testing.T, http2 bool, large int) *impatient {
	t.Helper()
	service, _ := objectstest.New(t)
	k, _ := service.Kinds().ByKind(corev1.SchemeGroupVersion.WithKind("ConfigMap"))
	d := &impatient{objects: service, kind: objects.Target{Kind: k, Namespace: "default"}, gate: fairness.New(fairness.DefaultLimits()), pipes: make(pipes)}
	for i := range large {
		d.create(t, fmt.Sprintf("large-%d", i), 1_000_000)
	}
	handler, err := rest.New(rest.Config{
		Objects: service, Authenticator: byHeader{}, Agents: &agent{}, Gate: d.gate, StallLimit: stallLimit, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	var protocols http.Protocols
	protocols.SetHTTP1(!http2)
	protocols.SetUnencryptedHTTP2(http2)
	server := &http.Server{Handler: handler, Protocols: &protocols, ConnState: func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			d.closed.Add(1)
		}
	}}
	go func() { _ = server.Serve(d.pipes) }()
	t.Cleanup(func() { _ = server.Close() })
	d.client = &http.Client{Transport: &http.Transport{
		Protocols: &protocols, DialContext: func(context.Context, string, string) (net.Conn, error) { return d.dial(), nil },
	}}
	return d
}

func (d *impatient) create(t *testing.T, name string, size int) {
	t.Helper()
	cm := &corev1.ConfigMap{Name: name, Data: map[string]string{"x": strings.Repeat("0123456789", size/10)}}
	if _, err := d.objects.Create(objectstest.As(pki.AdminIdentity()), d.kind, cm, false); err != nil {
		t.Fatal(err)
	}
}

func (d *impatient) get(t *testing.T, path string) *http.Response {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), "GET", "http://server"+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Accept-Encoding", "identity")
	response, err := d.client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = response.Body.Close() })
	return response
}

// taken is how many seats are held.
func (d *impatient) taken() (sum int64) {
	for _, l := range d.gate.Levels() {
		sum += l.Taken
	}
	return sum
}

// noSeatsAfter lets virtual time pass, and requires that no seat is held then.
func (d *impatient) noSeatsAfter(t *testing.T, wait time.Duration) {
	t.Helper()
	time.Sleep(wait)
	synctest.Wait()
	if d.taken() > 0 {
		t.Fatalf("%d seats are still held", d.taken())
	}
}

func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// Twenty clients request 30 MB each and read nothing. The server buffers about one object for
// each, serves other clients, takes the seats back after a second, and disconnects at the limit.
func TestClientsThatNeverRead(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		d := newImpatient(t, false, 30)
		before := heap()
		for range 20 {
			conn := d.dial()
			defer conn.Close()
			if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: x\r\n\r\n", configMaps); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if d.taken() == 0 {
			t.Error("the stalled requests hold no seats")
		}
		if response := d.get(t, "/api/v1/namespaces/default"); response.StatusCode != 200 {
			t.Errorf("another client: %s", response.Status)
		}
		if grown := int64(heap()) - int64(before); grown > 20*4<<20 {
			t.Errorf("the heap grew by %d MB", grown>>20)
		}
		d.noSeatsAfter(t, time.Second)
		if d.closed.Load() != 0 {
			t.Errorf("%d connections were closed before the limit", d.closed.Load())
		}
		d.noSeatsAfter(t, stallLimit-time.Second)
		if d.closed.Load() != 20 {
			t.Errorf("%d of 20 connections were closed at the limit", d.closed.Load())
		}
	})
}

// With HTTP/2, only the stream that is not read ends.
func TestStreamThatIsNeverRead(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		d := newImpatient(t, true, 10)
		stuck := d.get(t, configMaps)
		d.noSeatsAfter(t, time.Second)
		d.noSeatsAfter(t, stallLimit-time.Second)
		if n, err := io.Copy(io.Discard, stuck.Body); err == nil {
			t.Errorf("all %d bytes were read", n)
		}
		if next := d.get(t, "/api/v1/namespaces/default"); next.StatusCode != 200 || next.ProtoMajor != 2 || d.closed.Load() != 0 {
			t.Errorf("the next stream: %s %s, %d connections closed", next.Proto, next.Status, d.closed.Load())
		}
	})
}

// A slow client gets the whole response, even if that takes longer than the limit.
func TestSlowReader(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		randtest.Bubble(t, func(t *testing.T) {
			response := newImpatient(t, http2, 10).get(t, configMaps)
			var total, n int64
			var err error
			for ; err == nil; total += n {
				time.Sleep(stallLimit / 3)
				n, err = io.CopyN(io.Discard, response.Body, 1<<20)
			}
			if !errors.Is(err, io.EOF) || total < 10_000_000 {
				t.Errorf("HTTP/2 %v: %v after %d bytes", http2, err, total)
			}
		})
	}
}

// A watch that is not read is disconnected, and an idle watch is not.
func TestWatchThatIsNeverRead(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		randtest.Bubble(t, func(t *testing.T) {
			d := newImpatient(t, http2, 0)
			stuck, idle := d.get(t, configMaps+"?watch=1"), d.get(t, configMaps+"?watch=1&fieldSelector=metadata.name%3Dlast")
			for i := range 10 {
				d.create(t, fmt.Sprintf("event-%d", i), 1_000_000)
			}
			d.noSeatsAfter(t, stallLimit+time.Second)
			if n, err := io.CopyN(io.Discard, stuck.Body, 10_000_000); err == nil || errors.Is(err, io.EOF) {
				t.Errorf("HTTP/2 %v: %d bytes were read, %v", http2, n, err)
			}
			d.create(t, "last", 10)
			if line, err := bufio.NewReader(idle.Body).ReadString('\n'); err != nil || !strings.Contains(line, `"name":"last"`) {
				t.Errorf("HTTP/2 %v: the idle watch got %q, %v", http2, line, err)
			}
		})
	}
}

// A client that stops sending its request body gets a timeout at the limit.
func TestBodyThatDoesNotCome(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		d := newImpatient(t, false, 0)
		conn, begin := d.dial(), time.Now()
		defer conn.Close()
		fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\n{", configMaps)
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		if response.StatusCode != http.StatusGatewayTimeout || !strings.Contains(string(text), `"reason":"Timeout"`) || time.Since(begin) != stallLimit {
			t.Errorf("after %v: %s %s", time.Since(begin), response.Status, text)
		}
		d.noSeatsAfter(t, time.Second)
	})
}

// A watch costs some tens of kilobytes and holds no seat, and every watch gets the event.
func TestManyWatches(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		d := newImpatient(t, true, 0)
		watches, before := make([]io.Reader, randtest.Iterations(1000, 10_000)), heap()
		for i := range watches {
			watches[i] = d.get(t, configMaps+"?watch=1").Body
		}
		d.noSeatsAfter(t, 0)
		if each := (int64(heap()) - int64(before)) / int64(len(watches)); each > 50<<10 {
			t.Errorf("a watch takes %d bytes, including its client", each)
		}
		d.create(t, "news", 10)
		for _, watch := range watches {
			if line, err := bufio.NewReader(watch).ReadString('\n'); err != nil || !strings.Contains(line, `"name":"news"`) {
				t.Fatalf("%q, %v", line, err)
			}
		}
	})
}
