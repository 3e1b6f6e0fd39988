package fetch

import (
	"context"
	"io"

	"github.com/go-git/go-git/v5/plumbing/format/pktline"
)

// duplex is the part of a transport that SSH and git:// share: one stream in each direction.
type duplex struct {
	input  io.Writer
	output io.Reader
}

func (d *duplex) request(_ context.Context, body []byte) (io.Reader, error) {
	_, err := d.input.Write(body)
	d.input = nil
	return d.output, err
}

// close tells a server that awaits a request that there is none. Otherwise the server logs an error for each poll.
func (d *duplex) close() {
	if d.input != nil {
		_, _ = d.input.Write(pktline.FlushPkt)
	}
}

// daemonTransport connects to git-daemon.
type daemonTransport struct {
	duplex
	url    URL
	dialer dialer
}

func (t *daemonTransport) advertise(ctx context.Context) (io.Reader, error) {
	conn, err := t.dialer.dial(ctx, t.url.address())
	if err != nil {
		return nil, err
	}
	t.duplex = duplex{input: conn, output: conn}
	err = pktline.NewEncoder(conn).Encodef("%s %s\x00host=%s\x00", service, t.url.serverPath(), t.url.authority())
	return conn, err
}
