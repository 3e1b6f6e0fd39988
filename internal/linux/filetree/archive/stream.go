package archive

import (
	"archive/tar"
	"bufio"
	"errors"
	"io"
	"slices"
)

// messageSize is how much of an archive one message carries. For a message above 32 KiB, gRPC clears a buffer of 1 MiB
// at each hop.
const messageSize = 32<<10 - 64

// NewSender returns a writer that divides an archive into messages. send must not keep its argument. The caller
// flushes the writer.
func NewSender(send func([]byte) error) *bufio.Writer {
	return bufio.NewWriterSize(sender(send), messageSize)
}

type sender func([]byte) error

// Write implements io.Writer.
func (send sender) Write(p []byte) (int, error) {
	for part := range slices.Chunk(p, messageSize) {
		if err := send(part); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// Receiver reads an archive from messages.
type Receiver struct {
	// Receive returns the next message's data, with io.EOF if the archive is complete.
	Receive func() ([]byte, error)

	rest []byte
	err  error
}

// Read implements io.Reader.
func (r *Receiver) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		r.rest, r.err = r.Receive()
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// Copy copies an archive. If r fails between two entries, Copy adds an entry without its content, because tar
// programs would accept the partial archive otherwise.
func Copy(w io.Writer, r io.Reader) error {
	out := bufio.NewWriterSize(w, bufferSize)
	in := &stopper{Reader: r}
	entries := tar.NewReader(io.TeeReader(in, out))
	var err error
	for err == nil {
		_, err = entries.Next()
	}
	switch {
	case in.err != nil && errors.Is(err, io.EOF):
		_ = tar.NewWriter(out).WriteHeader(&tar.Header{Name: "INCOMPLETE-EXPORT", Size: 1 << 20, Mode: 0o600})
		fallthrough
	case in.err != nil:
		_ = out.Flush()
		return in.err
	case !errors.Is(err, io.EOF):
		return err
	}
	if _, err := io.Copy(out, r); err != nil {
		return err
	}
	return out.Flush()
}

// stopper turns a reader's failure into the end of its data.
type stopper struct {
	io.Reader
	err error
}

// Read implements io.Reader.
func (s *stopper) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		s.err, err = err, io.EOF
	}
	return n, err
}
