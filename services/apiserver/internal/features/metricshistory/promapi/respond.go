package promapi

import (
	"bufio"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/util/annotations"
)

// maxWarnings bounds the warnings of a response, and separately its infos.
const maxWarnings = 10

// statusClientClosed is the status code of a canceled request, as in Prometheus and nginx.
const statusClientClosed = 499

// Error is an error with a status code and one of Prometheus' error types.
type Error struct {
	code          int
	kind, message string
}

// Error implements error.
func (e *Error) Error() string { return e.message }

// Forbidden returns the error for a user who may read no series.
func Forbidden(format string, args ...any) error {
	return &Error{http.StatusForbidden, "forbidden", fmt.Sprintf(format, args...)}
}

// Unavailable returns the error for a server that has no series.
func Unavailable(cause error) error {
	return &Error{http.StatusServiceUnavailable, "unavailable", cause.Error()}
}

func badData(format string, args ...any) error {
	return &Error{http.StatusBadRequest, "bad_data", fmt.Sprintf(format, args...)}
}

func classify(err error) *Error {
	var known *Error
	switch {
	case errors.As(err, &known):
		return known
	case errors.As(err, new(promql.ErrQueryTimeout)), errors.Is(err, context.DeadlineExceeded):
		return &Error{http.StatusServiceUnavailable, "timeout", fmt.Sprintf("the query exceeds its timeout parameter or the limit of %s", maxDuration)}
	case errors.As(err, new(promql.ErrQueryCanceled)), errors.Is(err, context.Canceled):
		return &Error{statusClientClosed, "canceled", "the query was canceled"}
	case errors.As(err, new(promql.ErrTooManySamples)):
		err = fmt.Errorf("the query exceeds the limit of %d samples in memory; add label matchers, shorten the range or increase the step", maxSamples)
	}
	return &Error{http.StatusUnprocessableEntity, "execution", err.Error()}
}

func (c *call) fail(err error) {
	e := classify(err)
	if e.code == http.StatusTooManyRequests {
		c.w.Header().Set("Retry-After", "1")
	}
	c.write(e.code, "application/json", func(w *bufio.Writer) {
		text := fmt.Appendf(nil, `{"status":"error","errorType":%q,"error":%s`, e.kind, encode(e.message))
		if c.syntaxError != nil {
			text = fmt.Appendf(text, `,"syntaxError":%s`, encode(c.syntaxError))
		}
		flush(w, append(text, '}'))
	})
}

// truncate applies the limit parameter. It never returns nil, which would be encoded as null.
func truncate[T any](results []T, limit int, warnings *annotations.Annotations) []T {
	if limit > 0 && len(results) > limit {
		warnings.Add(errors.New("results truncated due to limit"))
		return results[:limit]
	}
	if results == nil {
		return []T{}
	}
	return results
}

// matrix is a range query's result. It can be large, so it is streamed.
type matrix []promql.Series

// respond writes a successful response.
func (c *call) respond(data any, notes annotations.Annotations) error {
	c.write(http.StatusOK, "application/json", func(w *bufio.Writer) {
		text := []byte(`{"status":"success","data":`)
		if m, ok := data.(matrix); ok {
			text = m.stream(w, text)
		} else {
			text = append(text, encode(data)...)
		}
		warnings, infos := notes.AsStrings(c.r.Form.Get("query"), maxWarnings, maxWarnings)
		if len(warnings) > 0 {
			text = fmt.Appendf(text, `,"warnings":%s`, encode(warnings))
		}
		if len(infos) > 0 {
			text = fmt.Appendf(text, `,"infos":%s`, encode(infos))
		}
		flush(w, append(text, '}'))
	})
	return nil
}

// stream writes text and the matrix, and returns what is left to write.
func (m matrix) stream(w *bufio.Writer, text []byte) []byte {
	text = append(text, `{"resultType":"matrix","result":[`...)
	for i, series := range m {
		if i > 0 {
			text = append(text, ',')
		}
		text = fmt.Appendf(text, `{"metric":%s,"values":[`, encode(series.Metric))
		for j, p := range series.Floats {
			if j > 0 {
				text = append(text, ',')
			}
			format := byte('f')
			if size := math.Abs(p.F); size != 0 && (size < 1e-6 || size >= 1e21) {
				format = 'e'
			}
			text = strconv.AppendFloat(append(text, '['), float64(p.T)/1000, 'f', -1, 64)
			text = append(strconv.AppendFloat(append(text, `,"`...), p.F, format, -1, 64), `"]`...)
		}
		text = flush(w, append(text, "]}"...))
	}
	return append(text, "]}"...)
}

// encode encodes strings, labels and query results, none of which can fail.
func encode(v any) []byte {
	text, _ := json.Marshal(v)
	return text
}

// flush writes text, and returns its buffer for reuse. A write fails only if the client has gone.
func flush(w *bufio.Writer, text []byte) []byte {
	_, _ = w.Write(text)
	return text[:0]
}

// write sends a response, compressed if the client accepts that.
func (c *call) write(code int, contentType string, body func(*bufio.Writer)) {
	header := c.w.Header()
	header.Set("Content-Type", contentType)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Add("Vary", "Accept-Encoding")
	var to io.Writer = c.w
	if code == http.StatusOK && strings.Contains(c.r.Header.Get("Accept-Encoding"), "gzip") {
		header.Set("Content-Encoding", "gzip")
		// The compressor writes in small parts, but the server detects a stalled client only in large writes.
		compressed := bufio.NewWriterSize(c.w, bufferSize)
		compressor, _ := gzip.NewWriterLevel(compressed, gzip.BestSpeed) // The level is valid.
		defer func() { _, _ = compressor.Close(), compressed.Flush() }()
		to = compressor
	}
	c.w.WriteHeader(code)
	w := bufio.NewWriterSize(to, bufferSize)
	body(w)
	_ = w.Flush() // The client has gone.
}

const bufferSize = 32 << 10 // bytes
