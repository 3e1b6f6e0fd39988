package streams

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rest"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard/jsonrpc"
)

// failurePrefix begins the line with which a streaming RPC fails.
const failurePrefix = `{"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure"`

// serve runs a stream's request, and returns its failure or nil.
func (s *socket) serve(ctx context.Context, r request) (failure *metav1.Status) {
	inner, err := http.NewRequestWithContext(ctx, r.Method, r.Path, bytes.NewReader(r.Body))
	if err != nil || !strings.HasPrefix(r.Path, "/") || inner.Host != "" ||
		(!rest.IsWatch(inner) && (inner.Method != http.MethodPost || !jsonrpc.IsStream(inner.URL.Path))) {
		return rpc.StatusOf(apierrors.NewBadRequest("a stream must be a GET with the path of a watch, or a POST with the path of a streaming method"))
	}
	inner.RemoteAddr, inner.Host, inner.RequestURI = s.opener.RemoteAddr, s.opener.Host, inner.URL.RequestURI()
	for name, values := range s.opener.Header {
		if name == "User-Agent" || name == "X-Forwarded-For" || strings.HasPrefix(name, "Impersonate-") {
			inner.Header[name] = values
		}
	}
	inner.Header.Set("Authorization", "Bearer "+s.token)
	inner.Header.Set("Accept", "application/json")
	inner.Header.Set("Content-Type", "application/json")

	w := &lineWriter{header: http.Header{}, send: func(line []byte) error { return s.send(frame{ID: r.ID, Data: line}) }}
	defer func() {
		// The API's handlers log their panics. They still panic to abort a response.
		if recover() != nil {
			failure = cmp.Or(w.failure, rpc.StatusOf(apierrors.NewServiceUnavailable("the stream was interrupted")))
		}
	}()
	s.API.ServeHTTP(w, inner)
	return w.finish()
}

// lineWriter is a response writer that sends each line of a successful response.
type lineWriter struct {
	header  http.Header
	send    func(line []byte) error
	code    int
	pending []byte // an incomplete line, or the body of a failed request
	failure *metav1.Status
}

func (w *lineWriter) Header() http.Header  { return w.header }
func (w *lineWriter) WriteHeader(code int) { w.code = code }
func (*lineWriter) Flush()                 {}

func (w *lineWriter) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		if w.failure == nil && len(w.pending)+len(part) > maxLine {
			w.failure = rpc.StatusOf(apierrors.NewRequestEntityTooLargeError(fmt.Sprintf("a message of the stream exceeds the limit of %d bytes", maxLine)))
		}
		if w.failure != nil {
			return 0, &apierrors.StatusError{ErrStatus: *w.failure}
		}
		w.pending = append(w.pending, part...)
		if w.code <= http.StatusOK && part[len(part)-1] == '\n' {
			w.endLine()
		}
	}
	return len(p), nil
}

func (w *lineWriter) endLine() {
	line := bytes.TrimSpace(w.pending)
	w.pending = nil
	if bytes.HasPrefix(line, []byte(failurePrefix)) {
		w.failure = parseStatus(line, http.StatusInternalServerError)
	} else if len(line) > 0 {
		if err := w.send(line); err != nil {
			w.failure = rpc.StatusOf(err)
		}
	}
}

// finish returns the failure of the complete response, or nil.
func (w *lineWriter) finish() *metav1.Status {
	switch {
	case w.failure != nil:
	case w.code > http.StatusOK:
		w.failure = parseStatus(w.pending, w.code)
	default:
		w.endLine()
	}
	return w.failure
}

// parseStatus decodes a Status, and otherwise describes the code.
func parseStatus(body []byte, code int) *metav1.Status {
	var status metav1.Status
	if json.Unmarshal(body, &status) != nil || status.Code == 0 {
		status = metav1.Status{Status: metav1.StatusFailure, Code: int32(code), Message: http.StatusText(code)}
	}
	return &status
}
