package route

import (
	"io"
	"net/http"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// resetDelay is the pause between an early error response and the reset of its HTTP/2 stream.
const resetDelay = 100 * time.Millisecond

// takeBody decides how the request body reaches the backend. It waits for a short body, so that the
// body is sent together with the headers and no endpoint waits for the client. Other bodies are
// streamed, unless the route buffers them.
func (r *Route) takeBody(x *Exchange) error {
	b, length, http2 := x.body, x.request.ContentLength, x.backend.spec.HTTP2
	if b == nil {
		return nil
	}
	// Any client can set a content type, so the route must agree that this is gRPC.
	b.limit, b.noReadTimeout = r.spec.MaxBody, http2 && length < 0 && x.isGRPC()
	buffers := r.spec.BufferBody && !http2
	if length >= 0 && length <= maxKept {
		_, err := io.Copy(io.Discard, b.open())
		x.out.Content, _ = b.content()
		return err
	}
	if buffers && length < 0 {
		_, err := io.CopyN(io.Discard, b.open(), maxKept)
		if content, whole := b.content(); whole {
			x.out.Content = content
			return nil
		}
		if err != nil {
			return err
		}
	}
	if buffers {
		var err error
		if x.spool, err = r.shared.Spools.create(r.spec.Source.Namespace, length); err == nil {
			return x.fillSpool()
		}
		// Never fall back to chunks: a backend that needs a length would take the body for empty.
		if length < 0 {
			return err
		}
	}
	_ = b.control.EnableFullDuplex() // HTTP/2 is always full duplex.
	x.out.Stream, x.out.Length = b.open, length
	return nil
}

func (x *Exchange) fillSpool() error {
	buffer := upstream.Buffer()
	defer upstream.Recycle(buffer)
	length, err := io.CopyBuffer(x.spool, x.body.open(), buffer[:])
	x.out.Stream, x.out.Length = x.spool.open, length
	return err
}

// delayReset sends an error response ahead of the reset with which net/http stops an HTTP/2 upload.
// Some clients, such as curl 7.88, discard a response body that arrives together with the reset.
func (x *Exchange) delayReset() {
	r := x.request
	short := r.ContentLength >= 0 && r.ContentLength <= maxKept
	if r.ProtoMajor != 2 || short || !x.Unread() || x.isGRPC() || x.record.Status < http.StatusMultipleChoices || x.record.Status == statusClientClosed {
		return
	}
	if x.body.control.Flush() == nil {
		wait.Sleep(r.Context(), resetDelay)
	}
}
