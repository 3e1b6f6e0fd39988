package stream_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"k8s.io/streaming/pkg/httpstream/spdy"

	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/internal/transport/stream"
)

// slowCommand writes until its client's kernel has surely reset the connection, and only then reads its input.
type slowCommand struct {
	ctx    context.Context
	left   <-chan struct{}
	result chan<- string
}

func (slowCommand) Close() {}

func (c slowCommand) Run(s stream.Streams) (int, error) {
	<-c.left
	for range 100 {
		if _, err := s.Stdout.Write([]byte("output")); err != nil {
			c.result <- err.Error()
			return 0, err
		}
	}
	input, err := io.ReadAll(s.Stdin)
	select {
	case <-s.Detach:
	case <-c.ctx.Done():
	}
	c.result <- fmt.Sprint(len(input), err, c.ctx.Err())
	return 0, nil
}

// upgrade sends a request with the given headers, and returns the upgraded connection.
func upgrade(t *testing.T, address, headers string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: test\r\nConnection: Upgrade\r\n%s\r\n\r\n", headers)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil || response.StatusCode != http.StatusSwitchingProtocols {
		t.Fatal(response, err)
	}
	return conn
}

func sendOverWebSocket(protocol string) func(*testing.T, string, []string) {
	return func(t *testing.T, address string, chunks []string) {
		conn := upgrade(t, address, "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"+
			"Sec-WebSocket-Protocol: "+protocol)
		defer conn.Close()
		const binary, ping = 0x82, 0x89
		var frames []byte
		for _, chunk := range chunks {
			frames = append(frames, binary, 0x80|byte(len(chunk)+1), 0, 0, 0, 0, 0)
			frames = append(frames, chunk...)
			frames = append(frames, ping, 0x80, 0, 0, 0, 0)
		}
		if _, err := conn.Write(frames); err != nil {
			t.Fatal(err)
		}
	}
}

// corked sends all frames in one segment. A socket that is closed drops what it has not sent, once output arrives.
type corked struct {
	net.Conn
	out io.Writer
}

func (c *corked) Write(b []byte) (int, error) { return c.out.Write(b) }

func sendOverSPDY(t *testing.T, address string, chunks []string) {
	conn := upgrade(t, address, "Upgrade: SPDY/3.1\r\nX-Stream-Protocol-Version: v4.channel.k8s.io")
	defer conn.Close()
	cork := &corked{conn, conn}
	client, err := spdy.NewClientConnection(cork)
	if err != nil {
		t.Fatal(err)
	}
	var stdin io.Writer
	for _, name := range []string{"error", "stdout", "stdin"} {
		stdin, err = client.CreateStream(http.Header{"Streamtype": {name}})
		if err != nil {
			t.Fatal(err)
		}
	}
	buffer := bufio.NewWriter(conn)
	cork.out = buffer
	for _, chunk := range chunks {
		if _, err := io.WriteString(stdin, chunk); err != nil {
			t.Fatal(err)
		}
	}
	if err := buffer.Flush(); err != nil {
		t.Fatal(err)
	}
}

func TestCommandGetsTheInputOfAClientThatHasLeft(t *testing.T) {
	chunks := strings.Fields(strings.Repeat(strings.Repeat("x", 100)+" ", 30))
	for name, send := range map[string]func(*testing.T, string, []string){
		"v4": sendOverWebSocket("v4.channel.k8s.io"), "v5": sendOverWebSocket("v5.channel.k8s.io"), "SPDY": sendOverSPDY,
	} {
		t.Run(name, func(t *testing.T) {
			left := make(chan struct{})
			result := make(chan string, 1)
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				options := stream.Options{Stdin: true, Stdout: true, Command: []string{"cat"}}
				stream.ServeCommand(w, r, options, func(ctx context.Context) (stream.Command, error) {
					return slowCommand{ctx, left, result}, nil
				})
			}))
			defer server.Close()
			send(t, server.Listener.Addr().String(), chunks)
			close(left)
			select {
			case got := <-result:
				if want := "3000 <nil> <nil>"; got != want {
					t.Errorf("bytes, read error and context error: got %q, want %q", got, want)
				}
			case <-time.After(poll.Limit):
				t.Error("the command was not detached")
			}
		})
	}
}
