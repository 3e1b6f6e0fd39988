package upstream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"time"

	"github.com/musterhq/muster/services/ingress/socket"
)

// maxHeaderBytes limits the headers of a response, including interim responses.
const maxHeaderBytes = 64 << 10

func (b *Backend) roundTrip1(ctx context.Context, e *Endpoint, r *Request) (*http.Response, error) {
	socket.Yield()
	c, reused, err := b.connect(ctx, e, r)
	if err != nil {
		return nil, err
	}
	if e.maySleep {
		r.Connected = time.Now()
	}
	head := r.appendHead(c.out.AvailableBuffer(), e)
	c.begin(ctx, r.Timeouts, r.Stream == nil && len(head)+len(r.Content) <= c.out.Size())
	_, _ = c.out.Write(head) // an error shows when it is flushed
	response, err := c.query(r)
	if err != nil {
		c.end()
		c.abort()
		return nil, c.classifyError(err, reused)
	}
	c.quota = math.MaxInt64
	if response.StatusCode == http.StatusSwitchingProtocols {
		c.end()
		_ = c.SetDeadline(time.Time{})
		response.Body = Buffered(c.Conn, c.in)
		return response, nil
	}
	response.Body = &body1{conn: c, content: response.Body, ended: response.Body == http.NoBody, last: response.Close || r.forbidsReuse()}
	return response, nil
}

func (c *conn) query(r *Request) (*http.Response, error) {
	var sendErr error
	if r.Stream != nil {
		c.sending = true
		go c.send(r.Stream(), r.Length < 0)
	} else {
		_, _ = c.out.Write(r.Content)
		if sendErr = c.out.Flush(); errors.Is(sendErr, os.ErrDeadlineExceeded) {
			return nil, sendErr
		}
		// After other errors, a response may explain why the endpoint stopped reading.
		socket.Yield()
	}
	for {
		response, err := c.readSpelled(r)
		if err != nil {
			return nil, err
		}
		switched := response.StatusCode == http.StatusSwitchingProtocols
		if response.StatusCode < 100 || (switched && r.Upgrade == "") {
			return nil, fmt.Errorf("unexpected response status %d", response.StatusCode)
		}
		if response.StatusCode >= 200 || switched {
			response.Close = response.Close || sendErr != nil
			return response, nil
		}
	}
}

// readSpelled reads a response, and records the spelling of its header names if r wants that.
func (c *conn) readSpelled(r *Request) (*http.Response, error) {
	if r.Spell == nil {
		return c.readResponse(r.Method)
	}
	// The response may have been read together with an interim response.
	buffered, _ := c.in.Peek(c.in.Buffered())
	chunk := Buffer()
	defer Recycle(chunk)
	c.head, c.recording = append(chunk[:0], buffered...), true
	response, err := c.readResponse(r.Method)
	r.ResponseSpellings = SpellingsIn(c.head[:len(c.head)-c.in.Buffered()])
	c.head, c.recording = nil, false
	return response, err
}

func (c *conn) readResponse(method string) (*http.Response, error) {
	if _, err := c.in.Peek(1); err != nil {
		return nil, fmt.Errorf("wait for the response: %w", err)
	}
	return http.ReadResponse(c.in, &http.Request{Method: method})
}

// send runs concurrently with the wait for the response, which may start before the request is complete.
func (c *conn) send(body io.ReadCloser, chunked bool) {
	defer body.Close()
	err := writeStream(c.out, body, chunked)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sending, c.sendErr = false, err
	if errors.Is(err, errBody) || errors.Is(err, os.ErrDeadlineExceeded) {
		c.abort()
	} else if c.timeouts.Read > 0 {
		_ = c.SetReadDeadline(time.Now().Add(c.timeouts.Read))
	}
}

// classifyError returns the cause of a request that got no response.
func (c *conn) classifyError(err error, reused bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.ctx.Err() != nil:
		return c.ctx.Err()
	case errors.Is(c.sendErr, errBody), errors.Is(c.sendErr, os.ErrDeadlineExceeded):
		return c.sendErr
	case errors.Is(err, os.ErrDeadlineExceeded):
		return err
	case reused && c.quota == maxHeaderBytes:
		return fmt.Errorf("%w: %w", ErrStale, err)
	}
	c.endpoint.broke()
	return err
}

// body1 returns its connection to the pool after a clean exchange.
type body1 struct {
	conn        *conn
	content     io.Reader
	ended, last bool
}

func (b *body1) Read(p []byte) (int, error) {
	n, err := b.content.Read(p)
	b.ended = errors.Is(err, io.EOF)
	if err != nil && !b.ended && b.conn.ctx.Err() != nil {
		err = b.conn.ctx.Err()
	}
	return n, err
}

func (b *body1) Close() error {
	c := b.conn
	c.mu.Lock()
	sent := !c.sending && c.sendErr == nil
	c.mu.Unlock()
	if c.end() && sent && b.ended && !b.last && c.in.Buffered() == 0 {
		c.recycle()
	} else {
		c.abort()
	}
	return nil
}
