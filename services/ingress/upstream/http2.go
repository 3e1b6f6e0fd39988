package upstream

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"sync/atomic"
	"time"
)

// A connection that has been silent for pingAfter is pinged, and closed unless it responds within
// pingTimeout. gRPC servers disconnect clients that ping more often than every five minutes.
const (
	pingAfter   = 5*time.Minute + 10*time.Second
	pingTimeout = 15 * time.Second
)

// connectKey is the context key of a request's connect timeout.
type connectKey struct{}

func (b *Backend) transport(e *Endpoint) *http.Transport {
	e.mu.Lock()
	defer e.mu.Unlock()
	t := e.transports[b.profile]
	if t == nil {
		dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
			timeout, _ := ctx.Value(connectKey{}).(time.Duration)
			return b.dial(ctx, network, e, timeout, "h2")
		}
		t = &transport{Transport: &http.Transport{
			DialContext: dial, DialTLSContext: dial, Protocols: &http.Protocols{},
			DisableCompression: true, IdleConnTimeout: e.idleTimeout(), MaxResponseHeaderBytes: maxHeaderBytes,
			// This buffer holds what a slow client has not read yet.
			HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 512 << 10, SendPingTimeout: pingAfter, PingTimeout: pingTimeout},
		}}
		t.Protocols.SetHTTP2(b.tls != nil)
		t.Protocols.SetUnencryptedHTTP2(b.tls == nil)
		if e.transports == nil {
			e.transports = map[profile]*transport{}
		}
		e.transports[b.profile] = t
	}
	t.used = time.Now()
	return t.Transport
}

func (b *Backend) roundTrip2(ctx context.Context, e *Endpoint, r *Request) (*http.Response, error) {
	if e.maySleep {
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { r.Connected = time.Now() }})
	}
	ctx, cancel := context.WithCancelCause(context.WithValue(ctx, connectKey{}, r.Timeouts.Connect))
	request := b.request2(e, r).WithContext(ctx)
	reading := newWatch(r.Timeouts.Read, cancel)
	if r.Stream == nil {
		reading.start()
	} else {
		stream, write := r.Stream, r.Timeouts.Write
		request.GetBody = func() (io.ReadCloser, error) {
			return &upload{ReadCloser: stream(), writing: newWatch(write, cancel), reading: reading}, nil
		}
	}
	if request.GetBody != nil {
		request.Body, _ = request.GetBody()
	}
	response, err := b.transport(e).RoundTrip(request)
	reading.end()
	if err != nil {
		if ctx.Err() != nil && !errors.Is(err, ErrUnreachable) {
			err = context.Cause(ctx)
		}
		cancel(nil)
		return nil, err
	}
	response.Body = &body2{ReadCloser: response.Body, ctx: ctx, cancel: cancel, reading: newWatch(r.Timeouts.Read, cancel)}
	return response, nil
}

func (b *Backend) request2(e *Endpoint, r *Request) *http.Request {
	to := &url.URL{Scheme: "http", Host: e.Address, RawPath: r.Path, RawQuery: r.Query}
	to.Path, _ = url.PathUnescape(r.Path)
	if b.tls != nil {
		to.Scheme = "https"
	}
	// An empty User-Agent stops the transport from adding its own.
	header := http.Header{"User-Agent": nil}
	for name, values := range r.Header {
		if !Framing(name) {
			header[name] = values
		}
	}
	for _, field := range r.More {
		header[field.Name] = []string{field.Value}
	}
	request := &http.Request{Method: r.Method, URL: to, Host: r.Host, Header: header}
	if content := r.Content; r.Stream != nil {
		request.ContentLength = r.Length
	} else if len(content) > 0 {
		request.ContentLength = int64(len(content))
		request.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil }
	}
	return request
}

// upload applies the endpoint's timeouts: the write timeout between two reads of the body, and the read
// timeout after the last.
type upload struct {
	io.ReadCloser
	writing, reading *watch
}

func (u *upload) Read(p []byte) (int, error) {
	u.writing.stop()
	n, err := u.ReadCloser.Read(p)
	if err == nil {
		u.writing.start()
	} else {
		u.reading.start()
	}
	return n, err
}

func (u *upload) Close() error {
	u.writing.end()
	return u.ReadCloser.Close()
}

type body2 struct {
	io.ReadCloser
	ctx     context.Context
	cancel  context.CancelCauseFunc
	reading *watch
}

func (b *body2) Read(p []byte) (int, error) {
	b.reading.start()
	n, err := b.ReadCloser.Read(p)
	b.reading.stop()
	if err != nil && !errors.Is(err, io.EOF) && b.ctx.Err() != nil {
		err = context.Cause(b.ctx)
	}
	return n, err
}

func (b *body2) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}

// watch cancels a request when its timer expires. A nil watch has no limit.
type watch struct {
	limit time.Duration
	timer *time.Timer
	ended atomic.Bool
}

func newWatch(limit time.Duration, cancel context.CancelCauseFunc) *watch {
	if limit <= 0 {
		return nil
	}
	w := &watch{limit: limit}
	w.timer = time.AfterFunc(math.MaxInt64, func() {
		if !w.ended.Load() {
			cancel(os.ErrDeadlineExceeded)
		}
	})
	w.stop()
	return w
}

func (w *watch) start() {
	if w != nil && !w.ended.Load() {
		w.timer.Reset(w.limit)
	}
}

func (w *watch) stop() {
	if w != nil {
		w.timer.Stop()
	}
}

// end stops the watch permanently.
func (w *watch) end() {
	if w != nil {
		w.ended.Store(true)
		w.timer.Stop()
	}
}
