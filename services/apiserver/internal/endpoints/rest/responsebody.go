package rest

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// gzipThreshold is the size from which a response is compressed, as in Kubernetes. Longer bodies are sent in
// chunks of this size, so the server never buffers more.
const gzipThreshold = 128 << 10 // bytes

// body writes a response body. The caller appends to the buffer, calls added after each part, and calls close at
// the end.
type body struct {
	w      http.ResponseWriter
	r      *http.Request
	code   int
	form   form
	buffer []byte
	pooled *[]byte // returns the buffer to the pool
	begun  bool
	failed bool         // a write failed, and its bytes may still be in use
	zip    *gzip.Writer // nil if it is not compressed

	indenter indenter
	compact  []byte // the part that is being indented
}

var buffers = sync.Pool{New: func() any { return new(make([]byte, 0, gzipThreshold+gzipThreshold/4)) }}

func newBody(w http.ResponseWriter, r *http.Request, code int, f form) *body {
	pooled := buffers.Get().(*[]byte)
	return &body{w: w, r: r, code: code, form: f, buffer: (*pooled)[:0], pooled: pooled}
}

// free returns the buffers to their pools; the body must not be used afterwards. After a
// failed write HTTP/2 may still use the bytes, so the buffers are not reused then.
func (b *body) free() {
	if b.failed {
		return
	}
	if cap(b.buffer) <= 4*gzipThreshold { // Larger buffers are rare and would stay pooled for long.
		*b.pooled = b.buffer
		buffers.Put(b.pooled)
	}
	if b.zip != nil {
		b.zip.Reset(nil)
		gzips.Put(b.zip)
	}
}

// add appends a part of the body. See added.
func (b *body) add(part []byte) error {
	start := len(b.buffer)
	b.buffer = append(b.buffer, part...)
	return b.added(start)
}

// added indents the JSON that follows start in the buffer, or converts it to YAML, if the format needs that. It then
// sends the buffer if that is large enough. For YAML, the JSON must be a complete value.
func (b *body) added(start int) error {
	switch {
	case b.form.media == typeYAML:
		out, err := toYAML(b.buffer[start:])
		if err != nil {
			return fmt.Errorf("encode response: %w", err)
		}
		b.buffer = append(b.buffer[:start], out...)
	case b.form.media == typeJSON && b.form.pretty:
		b.compact = append(b.compact[:0], b.buffer[start:]...)
		b.buffer = b.buffer[:start]
		for rest := b.compact; len(rest) > 0; {
			b.buffer, rest = b.indenter.append(b.buffer, rest, gzipThreshold)
			if err := b.next(); err != nil {
				return err
			}
		}
	}
	return b.next()
}

// next sends the buffer if it is large enough.
func (b *body) next() error {
	if len(b.buffer) < gzipThreshold {
		return nil
	}
	if !b.begun {
		b.begin(true)
	}
	return b.send()
}

// close sends the rest.
func (b *body) close() error {
	if b.form.media == typeJSON {
		b.buffer = append(b.buffer, '\n')
	}
	if !b.begun {
		b.begin(len(b.buffer) >= gzipThreshold)
	}
	if err := b.send(); err != nil || b.zip == nil {
		return err
	}
	err := b.zip.Close()
	b.failed = err != nil
	return err
}

func (b *body) begin(large bool) {
	b.begun = true
	header := b.w.Header()
	header.Set("Content-Type", b.form.media)
	if large && strings.Contains(b.r.Header.Get("Accept-Encoding"), "gzip") {
		header.Set("Content-Encoding", "gzip")
		header.Add("Vary", "Accept-Encoding")
		b.zip = gzips.Get().(*gzip.Writer)
		b.zip.Reset(b.w)
	}
	if t, ok := b.w.(*responseWriter); ok && large {
		t.setLongRunning()
		if b.zip != nil {
			t.retained += gzipBytes
		}
	}
	b.w.WriteHeader(b.code)
}

var gzips = sync.Pool{New: func() any {
	zip, err := gzip.NewWriterLevel(nil, gzip.BestSpeed)
	if err != nil {
		panic(err) // The level is valid.
	}
	return zip
}}

func (b *body) send() error {
	var to io.Writer = b.w
	if b.zip != nil {
		to = b.zip
	}
	_, err := to.Write(b.buffer)
	b.failed = err != nil
	b.buffer = b.buffer[:0]
	return err
}
