package upstream

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// ErrStale is wrapped by the error of a reused connection that closed before any byte of the response. Most
// likely the endpoint closed it just as the request was sent.
var ErrStale = errors.New("the endpoint closed a keep-alive connection")

// Request is a request to an endpoint.
type Request struct {
	// Path and Query are as on the wire. An empty Host is the endpoint's address.
	Method, Host, Path, Query string
	// ForceQuery sends a question mark over HTTP/1.1 even if Query is empty.
	ForceQuery bool
	// Header must have only valid names. Its framing headers are not sent.
	Header http.Header
	// More holds additional headers that are not in Header.
	More []ingressconfig.Header
	// Content is the body, if it is completely in memory.
	Content []byte
	// Stream, as an alternative, returns the body from its start. Length is -1 if it is unknown.
	Stream func() io.ReadCloser
	Length int64
	// Upgrade is the protocol that the client wants to switch to.
	Upgrade string
	// Timeouts apply except for Request and Attempt, which the context enforces.
	Timeouts ingressconfig.Timeouts
	// Spell, if set, returns the spelling of a canonical header name for HTTP/1.1. RoundTrip then sets
	// ResponseSpellings.
	Spell             func(name string) string
	ResponseSpellings Spellings
	// Connected is when RoundTrip got its connection to an endpoint that may sleep, or else zero.
	Connected time.Time
}

// Idempotent reports whether the request may be sent twice (RFC 9110, section 9.2.2).
func (r *Request) Idempotent() bool {
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace, http.MethodPut, http.MethodDelete:
		return true
	}
	return false
}

// forbidsReuse reports whether the request's connection must not be reused. NTLM and Negotiate authenticate
// the connection, not the request. And a server that expects no body may parse it as a request, whose
// response the next client would get.
func (r *Request) forbidsReuse() bool {
	for _, value := range r.Header["Authorization"] {
		if scheme, _, _ := strings.Cut(value, " "); strings.EqualFold(scheme, "NTLM") || strings.EqualFold(scheme, "Negotiate") {
			return true
		}
	}
	return (r.Method == http.MethodGet || r.Method == http.MethodHead) && (r.Stream != nil || len(r.Content) > 0)
}

// RoundTrip sends a request to an endpoint once. The response is valid until its body is closed, which must
// be done exactly once. The body of a 101 is a net.Conn. The request's Stream may still be read after the
// return.
func (b *Backend) RoundTrip(ctx context.Context, e *Endpoint, r *Request) (response *http.Response, err error) {
	r.Connected = time.Time{}
	if b.http2 && r.Upgrade == "" {
		response, err = b.roundTrip2(ctx, e, r)
	} else {
		response, err = b.roundTrip1(ctx, e, r)
	}
	if err == nil {
		e.succeeded()
	}
	return response, err
}

// Framing reports whether a header determines the framing or destination of a message. The proxy writes these
// headers itself, whatever a client or a route has set.
func Framing(name string) bool {
	switch name {
	case "Host", "Content-Length", "Transfer-Encoding", "Connection", "Upgrade", "Trailer":
		return true
	}
	return false
}

// appendHead writes the request line and headers of an HTTP/1.1 request.
func (r *Request) appendHead(b []byte, e *Endpoint) []byte {
	b = append(append(append(b, r.Method...), ' '), r.Path...)
	if r.Query != "" || r.ForceQuery {
		b = append(append(b, '?'), r.Query...)
	}
	b = appendField(append(b, " HTTP/1.1\r\n"...), "Host", cmp.Or(r.Host, e.Address))
	b = r.appendFields(b)
	for _, field := range r.More {
		b = appendField(b, r.spelled(field.Name), field.Value)
	}
	length := r.Length
	if r.Stream == nil {
		length = int64(len(r.Content))
	}
	switch {
	case r.Upgrade != "":
		b = appendField(append(b, "Connection: Upgrade\r\n"...), "Upgrade", r.Upgrade)
	case length < 0:
		b = append(b, "Transfer-Encoding: chunked\r\n"...)
	case length > 0 || (r.Method != http.MethodGet && r.Method != http.MethodHead):
		b = appendField(b, "Content-Length", strconv.FormatInt(length, 10))
	}
	return append(b, "\r\n"...)
}

func (r *Request) spelled(name string) string {
	if r.Spell == nil {
		return name
	}
	return r.Spell(name)
}

func (r *Request) appendFields(b []byte) []byte {
	for name, values := range r.Header {
		if !Framing(name) {
			for _, value := range values {
				b = appendField(b, r.spelled(name), value)
			}
		}
	}
	return b
}

// appendField replaces line breaks in the value, which prevents header injection.
func appendField(b []byte, name, value string) []byte {
	if strings.IndexByte(value, '\n') >= 0 || strings.IndexByte(value, '\r') >= 0 {
		value = strings.NewReplacer("\n", " ", "\r", " ").Replace(value)
	}
	return append(append(append(append(b, name...), ": "...), value...), "\r\n"...)
}

// errBody is wrapped by the error of a request whose own body could not be read.
var errBody = errors.New("read the request body")

// writeStream forwards a body as it arrives. A truncated body gets no final chunk, so that the endpoint does
// not take it for complete.
func writeStream(w *bufio.Writer, body io.Reader, chunked bool) error {
	buffer := Buffer()
	defer Recycle(buffer)
	var to io.Writer = w
	if chunked {
		to = httputil.NewChunkedWriter(w)
	}
	for {
		if err := w.Flush(); err != nil {
			return err
		}
		n, err := body.Read(buffer[:])
		if err != nil && err != io.EOF {
			return fmt.Errorf("%w: %w", errBody, err)
		}
		_, _ = to.Write(buffer[:n])
		if err != nil {
			break
		}
	}
	if chunked {
		_, _ = w.WriteString("0\r\n\r\n")
	}
	return w.Flush()
}
