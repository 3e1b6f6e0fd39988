package podexec

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/httpstream"
)

// client-go reports success if the connection ends without a status, or if it cannot write the output. The types in
// this file detect both, so that a truncated dump does not pass for a complete dump.

var errNoStatus = errors.New("the server closed the connection, so the output may be incomplete")

// statusConnection notes whether the server has sent the command's status.
type statusConnection struct {
	httpstream.Connection
	received *atomic.Bool
}

// CreateStream implements httpstream.Connection.
func (c statusConnection) CreateStream(headers http.Header) (httpstream.Stream, error) {
	stream, err := c.Connection.CreateStream(headers)
	if err != nil || headers.Get(corev1.StreamType) != corev1.StreamTypeError {
		return stream, err
	}
	return statusStream{stream, c.received}, nil
}

type statusStream struct {
	httpstream.Stream
	received *atomic.Bool
}

// Read implements io.Reader.
func (s statusStream) Read(p []byte) (int, error) {
	n, err := s.Stream.Read(p)
	if n > 0 {
		s.received.Store(true)
	}
	return n, err
}

// checkedWriter ends the session when a write fails.
type checkedWriter struct {
	out  io.Writer
	fail context.CancelCauseFunc
}

// Write implements io.Writer.
func (w checkedWriter) Write(p []byte) (int, error) {
	n, err := w.out.Write(p)
	if err != nil {
		w.fail(fmt.Errorf("write the output: %w", err))
	}
	return n, err
}
