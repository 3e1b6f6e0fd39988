package proxy_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	grpcstatus "google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/ingress/proxy"
	"github.com/musterhq/muster/services/ingress/proxy/proxytest"
)

func TestBothBodiesFlowAtOnceAndTrailersFollow(t *testing.T) {
	rig, client := newRig(t)
	rig.Service("ns", "a", "", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		control := http.NewResponseController(w)
		_ = control.EnableFullDuplex()
		control.Flush()
		for lines := bufio.NewScanner(r.Body); lines.Scan(); control.Flush() {
			_, _ = io.WriteString(w, lines.Text())
		}
		w.Header().Set(http.TrailerPrefix+"Sum", "2")
	}))
	for _, http2 := range []bool{false, true} {
		routes := []ingressconfig.Route{to("/", "a", func(r *ingressconfig.Route) { r.Backends[0].HTTP2 = http2 })}
		rig.Set("p", shard(ingressconfig.VirtualHost{Port: 80, Protocol: ingressconfig.HTTP, Routes: routes}, secure("", newIdentity(t, "a"), routes...)))
		for _, url := range []string{"http://a/", "https://a/"} {
			body, talk := io.Pipe()
			go func() { _, _ = io.WriteString(talk, "a\n") }()
			response, err := client.Post(url, "text/plain", body)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.ReadFull(response.Body, make([]byte, 1))
			_, _ = io.WriteString(talk, "b\n")
			talk.Close()
			a := read(t, response, nil)
			equal(t, url, a.text+a.Trailer.Get("Sum"), "b2")
		}
	}
}

func TestGRPC(t *testing.T) {
	rig, _ := newRig(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, state := grpc.NewServer(), health.NewServer()
	healthv1.RegisterHealthServer(server, state)
	go func() { _ = server.Serve(l) }()
	defer server.Stop()
	endpoints(rig, "a", netip.MustParseAddrPort(l.Addr().String()))
	rig.Set("p", plain(to("/grpc.health.v1.Health", "a", func(r *ingressconfig.Route) { r.Backends[0].HTTP2 = true }), to("/empty.Service", "nobody")))
	conn, err := grpc.NewClient("passthrough:///a:80", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return rig.Dial(frontend)(ctx, "tcp", address)
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, c := range []struct {
		method, about string
		want          codes.Code
	}{
		{"/grpc.health.v1.Health/Check", "", codes.OK}, {"/grpc.health.v1.Health/Check", "unknown", codes.NotFound},
		{"/other.Service/Call", "", codes.Unimplemented}, {"/empty.Service/Call", "", codes.Unavailable},
	} {
		err := conn.Invoke(t.Context(), c.method, &healthv1.HealthCheckRequest{Service: c.about}, &healthv1.HealthCheckResponse{})
		equal(t, c.method+" "+c.about, grpcstatus.Code(err), c.want)
	}
	watch, err := healthv1.NewHealthClient(conn).Watch(t.Context(), &healthv1.HealthCheckRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"SERVING", "NOT_SERVING"} {
		got, _ := watch.Recv()
		equal(t, "the stream", got.GetStatus().String(), want)
		state.Shutdown()
	}
}

func TestWebSockets(t *testing.T) {
	rig, _ := newRig(t)
	rig.Service("ns", "a", "", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c, err := new(websocket.Upgrader).Upgrade(w, r, nil)
		if err != nil {
			return
		}
		defer c.Close()
		for text := []byte("hello"); err == nil; _, text, err = c.ReadMessage() {
			_ = c.WriteMessage(websocket.TextMessage, text)
		}
	}))
	id := newIdentity(t, "a")
	routes := []ingressconfig.Route{to("/", "a")}
	rig.Set("p", shard(ingressconfig.VirtualHost{Port: 80, Protocol: ingressconfig.HTTP, Routes: routes}, secure("", id, routes...)))
	for _, url := range []string{"ws://a/", "wss://a/"} {
		c, _, err := (&websocket.Dialer{NetDialContext: rig.Dial(frontend), TLSClientConfig: &tls.Config{RootCAs: id.pool}}).Dial(url, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_ = c.WriteMessage(websocket.TextMessage, []byte("again"))
		for _, want := range []string{"hello", "again"} {
			_, got, _ := c.ReadMessage()
			equal(t, url, string(got), want)
		}
	}
}

func TestTCPPassesAHalfCloseOn(t *testing.T) {
	rig, _ := newRig(t)
	scripted(t, rig, "a", func(c net.Conn, in *bufio.Reader) {
		_, _ = io.WriteString(c, "first ")
		all, _ := io.ReadAll(in)
		_, _ = c.Write(all)
	})
	rig.Set("p", shard(ingressconfig.VirtualHost{Port: 5432, Protocol: ingressconfig.TCP, Stream: &ingressconfig.Stream{Backends: []ingressconfig.Backend{service("a")}}},
		ingressconfig.VirtualHost{Port: 5433, Protocol: ingressconfig.TCP, Stream: &ingressconfig.Stream{Backends: []ingressconfig.Backend{{Weight: 1, Status: 500}}}}))
	c := dial(t, rig, "tcp", "5432")
	_, _ = io.ReadFull(c, make([]byte, len("first ")))
	_, _ = io.WriteString(c, "last")
	_ = c.(*net.TCPConn).CloseWrite()
	all, _ := io.ReadAll(c)
	equal(t, "the answer", string(all), "last")
	_, err := dial(t, rig, "tcp", "5433").Read(all)
	equal(t, "without a backend", err, io.EOF)
}

// serveUDP answers with its name and who has asked.
func serveUDP(t *testing.T, name string) netip.AddrPort {
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for b := make([]byte, 100); ; {
			_, from, err := c.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = c.WriteTo([]byte(name+from.String()), from)
		}
	})
	t.Cleanup(serving.Wait)
	t.Cleanup(func() { c.Close() })
	return netip.MustParseAddrPort(c.LocalAddr().String())
}

func TestUDPFlowsStayFollowEndpointsAndAreBounded(t *testing.T) {
	registry := prometheus.NewRegistry()
	rig := proxytest.New(t, func(c *proxy.Config) { c.MaxFlows, c.Metrics = 2, registry })
	endpoints(rig, "a", serveUDP(t, "a"))
	rig.Set("p", shard(ingressconfig.VirtualHost{Port: 53, Protocol: ingressconfig.UDP, Stream: &ingressconfig.Stream{Backends: []ingressconfig.Backend{service("a")}}}))
	call := func(c net.Conn) string {
		b := make([]byte, 100)
		_, _ = c.Write(b)
		n, err := c.Read(b)
		if err != nil {
			t.Fatal(err)
		}
		return string(b[:n])
	}
	c := dial(t, rig, "udp", "53")
	flow := call(c)
	for range 3 {
		call(dial(t, rig, "udp", "53"))
		equal(t, "the flow that is in use", call(c), flow)
	}
	equal(t, "flows that gave way", series(t, registry)["dropped_total flow"], 2)
	endpoints(rig, "a", serveUDP(t, "b"))
	equal(t, "after the change", call(c)[:1], "b")
}

func TestIdleUpgradedConnectionIsClosed(t *testing.T) {
	rig, _ := newRig(t)
	scripted(t, rig, "a", func(c net.Conn, in *bufio.Reader) {
		_, _ = io.WriteString(c, "HTTP/1.1 101 Switching\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n")
		_, _ = io.Copy(io.Discard, in)
	})
	rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) { r.Timeouts.Read = 20 * time.Millisecond })))
	// On a busy machine the time may be over before the switch.
	poll.True(t, "a connection is switched and closed", func() bool {
		a, rest := raw(t, rig, "GET / HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n")
		if a.StatusCode != http.StatusSwitchingProtocols {
			return false
		}
		_, err := rest.ReadByte()
		return errors.Is(err, io.EOF)
	})
}

func TestUpgradedConnectionIsNotWatchedForDisconnects(t *testing.T) {
	rig, _ := newRig(t)
	scripted(t, rig, "a", func(c net.Conn, in *bufio.Reader) {
		_, _ = http.ReadRequest(in)
		<-time.After(200 * time.Millisecond) // A watch would start meanwhile, and take the client's first byte.
		_, _ = io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
		_, _ = io.Copy(c, in)
	})
	rig.Set("p", plain(to("/", "a")))
	c := dial(t, rig, "tcp", "80")
	defer c.Close()
	in := bufio.NewReader(c)
	_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
	if _, err := http.ReadResponse(in, nil); err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(c, "hello\n")
	line, _ := in.ReadString('\n')
	equal(t, "echo", line, "hello\n")
}
