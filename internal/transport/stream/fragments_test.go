package stream_test

import (
	"bufio"
	"context"
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/musterhq/muster/internal/transport/stream"
)

// firstLine is a command that reports the first line of its input.
type firstLine chan string

func (c firstLine) Close() {}

func (c firstLine) Run(s stream.Streams) (int, error) {
	line, err := bufio.NewReader(s.Stdin).ReadString('\n')
	c <- line
	return 0, err
}

// connect returns a client that fragments messages after 1,001 bytes, and the first line that the server receives.
func connect(t *testing.T, protocol string, ports bool) (*websocket.Conn, <-chan string) {
	t.Helper()
	command := make(firstLine, 1)
	open := func(context.Context) (stream.Command, error) { return command, nil }
	dial := func(context.Context, uint16) (net.Conn, error) {
		near, far := net.Pipe()
		go func() { _, _ = command.Run(stream.Streams{Stdin: far}) }()
		return near, nil
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if ports {
			stream.ServePorts(w, r, "pod", "uid", []int32{80}, dial)
			return
		}
		stream.ServeCommand(w, r, stream.Options{Stdin: true, Command: []string{"head"}}, open)
	}))
	t.Cleanup(server.Close)
	dialer := websocket.Dialer{Subprotocols: []string{protocol}, WriteBufferSize: 1001}
	client, response, err := dialer.DialContext(t.Context(), "ws://"+server.Listener.Addr().String(), nil)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	t.Cleanup(func() { _ = client.Close() })
	return client, command
}

func TestFragmentedInputIsComplete(t *testing.T) {
	line := strings.Repeat("äö\x00\xff", 50_000) + "\n"
	for _, test := range []struct {
		protocol, message string
		ports             bool
	}{
		{"v5.channel.k8s.io", "\x00" + line, false},
		{"v4.channel.k8s.io", "\x00" + line, false},
		{"v4.base64.channel.k8s.io", "0" + base64.StdEncoding.EncodeToString([]byte(line)), false},
		{"v4.channel.k8s.io", "\x00" + line, true},
	} {
		client, received := connect(t, test.protocol, test.ports)
		w, err := client.NextWriter(websocket.BinaryMessage)
		check(t, err)
		_, err = io.WriteString(w, test.message[:5000])
		check(t, err)
		check(t, client.WriteControl(websocket.PingMessage, []byte("between fragments"), time.Time{}))
		_, err = io.WriteString(w, test.message[5000:])
		check(t, err)
		check(t, w.Close())
		if got := <-received; got != line {
			t.Errorf("%s, ports %v: received %d bytes, want %d", test.protocol, test.ports, len(got), len(line))
		}
	}
}

func TestInvalidFramesEndTheInput(t *testing.T) {
	const mask = "\x00\x00\x00\x00"
	for name, frames := range map[string]string{
		"continuation of nothing": "\x80\x82" + mask + "\x00\n",
		"interrupted message":     "\x02\x81" + mask + "\x00" + "\x82\x82" + mask + "\x00\n",
		"unmasked":                "\x82\x02\x00\n",
		"too large":               "\x02\x81" + mask + "\x00" + "\x00\xff\x00\x00\x00\x00\x02\x00\x00\x00" + mask,
	} {
		client, received := connect(t, "v5.channel.k8s.io", false)
		_, err := io.WriteString(client.NetConn(), frames)
		check(t, err)
		if got := <-received; got != "" {
			t.Errorf("%s: received %q", name, got)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
