package stream

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"

	"github.com/gorilla/websocket"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	tunnel "k8s.io/client-go/tools/portforward"
	"k8s.io/cri-streaming/pkg/streaming/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
	"k8s.io/streaming/pkg/httpstream/wsstream"
)

// Dial connects to a pod's port; ctx bounds only the connection attempt. An error is a gRPC status, with the
// code Unavailable if a retry may succeed. Its message is sent to the client.
type Dial func(ctx context.Context, port uint16) (net.Conn, error)

// IsTunnel reports whether a port-forward request uses SPDY over WebSocket, where ports are named within the
// connection.
func IsTunnel(r *http.Request) bool { return wsstream.IsWebSocketRequestWithTunnelingProtocol(r) }

// ServePorts forwards a client's connections until it disconnects. ports is set for the older WebSocket
// protocol, which names them in the request.
func ServePorts(w http.ResponseWriter, r *http.Request, pod, uid string, ports []int32, dial Dial) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	r = r.WithContext(quiet(ctx))
	h := &hijacker{ResponseWriter: w, gone: cancel, channels: wsstream.IsWebSocketRequest(r) && !IsTunnel(r)}
	forward := forwarder{ctx, dial, &sync.Map{}}
	options := &portforward.V4Options{Ports: ports}
	var writer http.ResponseWriter = h
	switch {
	case wsstream.IsWebSocketRequestWithTunnelingProtocol(r):
		conn, err := untunnel(h, r)
		if err != nil {
			return // The upgrader has sent the error response.
		}
		defer func() { _ = conn.Close() }()
		writer, r = &tunnelled{header: http.Header{}, conn: conn}, inner(r)
	case wsstream.IsWebSocketRequest(r) && len(ports) == 0:
		http.Error(w, `query parameter "port" is required`, http.StatusBadRequest)
		return
	}
	portforward.ServePortForward(writer, r, forward, pod, uid, options, idleTimeout, creationTimeout, portforward.SupportedProtocols)
}

// untunnel accepts a WebSocket whose messages carry a SPDY connection.
func untunnel(w *hijacker, r *http.Request) (net.Conn, error) {
	upgrader := websocket.Upgrader{
		Subprotocols: []string{portforward.WebsocketsSPDYTunnelingPortForwardV1},
		// The request is already authorized and cookies are not credentials here, so the origin is
		// irrelevant.
		CheckOrigin: func(*http.Request) bool { return true },
	}
	conn, err := upgrader.Upgrade(w, r, nil)
	if err != nil {
		return nil, err
	}
	return tunnel.NewTunnelingConnection("server", conn), nil
}

// inner is the request that the client would have made without the tunnel.
func inner(r *http.Request) *http.Request {
	out := r.Clone(r.Context())
	out.Header = http.Header{}
	out.Header.Set(httpstream.HeaderConnection, httpstream.HeaderUpgrade)
	out.Header.Set(httpstream.HeaderUpgrade, spdy.HeaderSpdy31)
	out.Header.Set(httpstream.HeaderProtocolVersion, portforward.PortForwardV1Name)
	return out
}

// tunnelled is the ResponseWriter of the inner request. Clients expect no response
// headers within the tunnel.
type tunnelled struct {
	header http.Header
	conn   net.Conn
}

func (t *tunnelled) Header() http.Header       { return t.header }
func (*tunnelled) Write(b []byte) (int, error) { return len(b), nil }
func (*tunnelled) WriteHeader(int)             {}

func (t *tunnelled) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return t.conn, bufio.NewReadWriter(bufio.NewReader(t.conn), bufio.NewWriter(t.conn)), nil
}

// forwarder connects the client's streams with a pod's ports.
type forwarder struct {
	ctx  context.Context // ends when the client disconnects
	dial Dial
	// reached holds the ports that have accepted a connection of this client.
	reached *sync.Map
}

// PortForward implements portforward.PortForwarder for one connection. It returns when the pod closes the
// connection, as clients expect.
//
// kubectl ends the whole port-forward when a connection reports an error, so only permanent errors are
// reported. A connection that is reset, or refused while the application restarts, is just closed.
func (f forwarder) PortForward(_ context.Context, _, _ string, port int32, client io.ReadWriteCloser) error {
	pod, err := f.dial(f.ctx, uint16(port))
	if err != nil {
		if _, before := f.reached.Load(port); before && status.Code(err) == codes.Unavailable {
			go discard(client)
			return nil
		}
		return errors.New(status.Convert(err).Message())
	}
	f.reached.Store(port, true)
	defer func() { _ = pod.Close() }()
	stop := context.AfterFunc(f.ctx, func() { _ = pod.Close() })
	defer stop()
	// The goroutine ends with the client's stream.
	go func() {
		if _, err := io.Copy(pod, client); err != nil {
			discard(client)
			return
		}
		if half, ok := pod.(closeWriter); ok {
			_ = half.CloseWrite()
		}
	}()
	_, _ = io.Copy(client, pod)
	return nil
}

// discard reads a stream to its end. Streams share a connection, so one that is
// not read would block the others.
func discard(client io.Reader) { _, _ = io.Copy(io.Discard, client) }
