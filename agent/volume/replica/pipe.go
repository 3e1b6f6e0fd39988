package replica

import (
	"errors"
	"io"
	"slices"
)

// maxFrame is the most data in one message.
const maxFrame = 256 << 10

// frame is a message of Replicate in either direction.
type frame interface {
	GetData() []byte
	GetEnd() bool
}

// pipe carries one volume's transfer over a Replicate stream. Read and Write may be called concurrently.
type pipe struct {
	send    func(data []byte, end bool) error
	receive func() (frame, error)
	unread  []byte
	ended   bool
}

func (p *pipe) Read(b []byte) (int, error) {
	for len(p.unread) == 0 {
		if p.ended {
			return 0, io.EOF
		}
		f, err := p.receive()
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return 0, err
		}
		p.unread = f.GetData()
		p.ended = f.GetEnd()
	}
	n := copy(b, p.unread)
	p.unread = p.unread[n:]
	return n, nil
}

func (p *pipe) Write(b []byte) (written int, err error) {
	for data := range slices.Chunk(b, maxFrame) {
		// gRPC may use a message after Send has returned.
		if err := p.send(slices.Clone(data), false); err != nil {
			return written, err
		}
		written += len(data)
	}
	return written, nil
}

// finish reports that this end has succeeded, and waits until the other end has.
func (p *pipe) finish() error {
	if err := p.send(nil, true); err != nil {
		return err
	}
	_, err := p.Read(make([]byte, 1))
	switch {
	case errors.Is(err, io.EOF):
		return nil
	case err == nil:
		return errors.New("the peer sent data after the end of the transfer")
	default:
		return err
	}
}
