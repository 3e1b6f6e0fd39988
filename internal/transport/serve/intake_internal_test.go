package serve

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/musterhq/muster/internal/security/pki"
)

const testIntake = 1 << 20

// intakeServer has two methods. Echo responds to each message, and Hold never responds.
type intakeServer struct {
	t      *testing.T
	ca     *pki.CA
	lis    *bufconn.Listener
	intake *intake
}

func newIntakeServer(t *testing.T) *intakeServer {
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	s := &intakeServer{t: t, ca: ca, lis: bufconn.Listen(64 << 10)}
	own := credentials.NewTLS(s.pair(pki.ServerIdentity("s1")).ServerTLS(tls.VerifyClientCertIfGiven, "h2"))
	creds := limitIntake(own, testIntake, slog.New(slog.DiscardHandler))
	s.intake = creds.(*intakeCredentials).intake
	server := grpc.NewServer(grpc.Creds(creds), grpc.UnknownServiceHandler(echoOrHold))
	go func() { _ = server.Serve(s.lis) }()
	t.Cleanup(server.Stop)
	return s
}

func echoOrHold(_ any, stream grpc.ServerStream) error {
	for {
		var message wrapperspb.BytesValue
		if stream.RecvMsg(&message) != nil {
			return nil //nolint:nilerr // The client has ended its requests.
		}
		if method, _ := grpc.MethodFromServerStream(stream); method == "/test/Hold" {
			<-stream.Context().Done()
			return context.DeadlineExceeded
		}
		if err := stream.SendMsg(&message); err != nil {
			return err
		}
	}
}

func (s *intakeServer) pair(id pki.Identity) *pki.KeyPair {
	pair, err := s.ca.IssuePair(id, []string{"127.0.0.1"}, time.Hour)
	if err != nil {
		s.t.Fatal(err)
	}
	return pair
}

func (s *intakeServer) connect(id pki.Identity) *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///127.0.0.1", grpc.WithTransportCredentials(credentials.NewTLS(s.pair(id).ClientTLS("", "h2"))),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return s.lis.DialContext(ctx) }))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// callAll makes concurrent calls with messages of a size, and returns their errors. A held call ends after a minute.
func callAll(t *testing.T, conn *grpc.ClientConn, method string, calls, size int) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	errs := make([]error, calls)
	var group sync.WaitGroup
	for i := range calls {
		group.Go(func() {
			errs[i] = conn.Invoke(ctx, method, wrapperspb.Bytes(make([]byte, size)), &wrapperspb.BytesValue{})
		})
	}
	group.Wait()
	return errors.Join(errs...)
}

func TestIntakeClosesTheLargestConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newIntakeServer(t)
		large, small := s.connect(pki.NodeIdentity("large")), s.connect(pki.NodeIdentity("small"))
		failed := make(chan error)
		go func() { failed <- callAll(t, large, "/test/Hold", 3, 300<<10) }()
		synctest.Wait()
		if err := callAll(t, small, "/test/Echo", 1, 200<<10); err != nil {
			t.Errorf("the smaller client: %v", err)
		}
		if err := <-failed; err == nil || !strings.Contains(err.Error(), "limit of 1 MiB for gRPC requests") {
			t.Errorf("the larger client: %v", err)
		}
		if err := callAll(t, large, "/test/Echo", 1, 10); err != nil {
			t.Errorf("the larger client's next call: %v", err)
		}
	})
}

func TestIntakeExemptsTheControlPlane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newIntakeServer(t)
		err := callAll(t, s.connect(pki.ServerIdentity("s2")), "/test/Hold", 1, 2*testIntake)
		if err == nil || !strings.Contains(err.Error(), "DeadlineExceeded") {
			t.Errorf("got %v, want the call to last until its deadline", err)
		}
	})
}

func TestIntakeForgetsCallsThatHaveEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newIntakeServer(t)
		conn := s.connect(pki.NodeIdentity("n1"))
		for range 10 {
			if err := callAll(t, conn, "/test/Echo", 4, 200<<10); err != nil {
				t.Fatal(err)
			}
			if err := callAll(t, conn, "/test/Hold", 4, 200<<10); strings.Count(err.Error(), "DeadlineExceeded") != 4 {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		if total := s.intake.total.Load(); total != 0 {
			t.Errorf("%d bytes are still counted", total)
		}
	})
}

func TestIntakeAllowsALongStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newIntakeServer(t)
		conn := s.connect(pki.NodeIdentity("n1"))
		stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/test/Echo")
		for i := 0; i < 20 && err == nil; i++ {
			err = errors.Join(stream.SendMsg(wrapperspb.Bytes(make([]byte, 300<<10))), stream.RecvMsg(&wrapperspb.BytesValue{}))
		}
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if total := s.intake.total.Load(); total != callBytes {
			t.Errorf("an idle stream counts %d bytes, want %d", total, callBytes)
		}
		_ = conn.Close()
		synctest.Wait()
		if total := s.intake.total.Load(); total != 0 {
			t.Errorf("%d bytes are counted after the connection has ended", total)
		}
	})
}

// message returns the first bytes of a gRPC message.
func message(compressed byte, length, sent int) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{compressed}, uint32(length)), make([]byte, sent)...)
}

// count returns the requests of one stream's data, which arrives in frames and reads of a size.
func count(t *testing.T, data []byte, size, padding int) *requests {
	var wire bytes.Buffer
	framer := http2.NewFramer(&wire, nil)
	err := framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, EndHeaders: true})
	for part := range slices.Chunk(data, size) {
		err = errors.Join(err, framer.WriteDataPadded(1, false, part, make([]byte, padding)), framer.WritePing(false, [8]byte{}))
	}
	all := &requests{open: map[uint32]*request{}}
	var received frames
	for part := range slices.Chunk(wire.Bytes(), size) {
		received.follow(part, fromClient{all})
	}
	if err != nil || !received.between() || all.bytes != all.open[1].bytes() {
		t.Fatalf("counted %d bytes for %+v: %v", all.bytes, all.open[1], err)
	}
	return all
}

func TestRequestsCountMessagesHoweverTheyAreSplit(t *testing.T) {
	for name, test := range map[string]struct {
		data              []byte
		padding           int
		previous, current int
	}{
		"incomplete":      {message(0, 1<<20, 3000), 0, 0, 3000},
		"padded":          {message(0, 1<<20, 3000), 200, 0, 3000},
		"compressed":      {message(1, 100, 100), 0, 0, 100 * maxCompression},
		"the last two":    {slices.Concat(message(0, 50, 50), message(0, 700, 700), message(0, 90, 1)), 7, 700, 1},
		"empty, then not": {slices.Concat(message(0, 0, 0), message(0, 90, 90)), 0, 0, 90},
	} {
		for _, size := range []int{1, 2, 7, 1 << 14} {
			r := count(t, test.data, size, test.padding).open[1]
			if r.current != test.current || r.previous < test.previous {
				t.Errorf("%s, in parts of %d: got %+v, want %d bytes after at least %d", name, size, r, test.current, test.previous)
			}
		}
	}
}

func TestRequestsCountTinyFrames(t *testing.T) {
	const frames, padding = 1000, 255
	if got := count(t, message(0, 1<<20, frames), 1, padding).bytes; got < newCallBytes+frames*padding {
		t.Errorf("%d padded frames count only %d bytes", frames, got)
	}
}
