package leanrpc_test

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/musterhq/muster/internal/transport/leanrpc"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// Logs sends the pod's name and the metadata three times. The container's name selects how the stream ends.
func (agent) Logs(r *agentv1.LogsRequest, stream grpc.ServerStreamingServer[agentv1.LogsResponse]) error {
	text := r.GetPod() + strings.Join(metadata.ValueFromIncomingContext(stream.Context(), "extra-bin"), "")
	for range 3 {
		if err := stream.Send(&agentv1.LogsResponse{Data: []byte(text)}); err != nil {
			return err
		}
	}
	switch r.GetContainer() {
	case "fails":
		detailed, _ := status.New(codes.NotFound, "gone").WithDetails(r)
		return detailed.Err()
	case "follows":
		<-stream.Context().Done()
	}
	return nil
}

func readLog(stream grpc.ServerStreamingClient[agentv1.LogsResponse], err error) (text string, _ error) {
	for err == nil {
		var response *agentv1.LogsResponse
		response, err = stream.Recv()
		text += string(response.GetData())
	}
	return text, err
}

func TestServerStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lis := bufconn.Listen(1 << 16)
		server := grpc.NewServer(grpc.Creds(insecure.NewCredentials()), grpc.StaticStreamWindowSize(1<<20))
		agentv1.RegisterAgentServiceServer(server, agent{})
		go func() { _ = server.Serve(lis) }()
		defer server.Stop()
		raw, err := lis.DialContext(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		conn := leanrpc.New(raw, "agent")
		conn.AllowLargeMessages()
		client := agentv1.NewAgentServiceClient(conn)

		abandoned, err := client.Logs(t.Context(), &agentv1.LogsRequest{Pod: "stale", Container: "follows"})
		synctest.Wait()
		if err != nil || conn.Idle() {
			t.Errorf("an open stream: %v, idle = %t", err, conn.Idle())
		}
		pod, extra := strings.Repeat("p", 300_000), strings.Repeat("\xff", 400)
		got, err := readLog(client.Logs(metadata.AppendToOutgoingContext(t.Context(), "extra-bin", extra), &agentv1.LogsRequest{Pod: pod}))
		if !errors.Is(err, io.EOF) || got != strings.Repeat(pod+extra, 3) {
			t.Errorf("large messages: %d bytes, %v", len(got), err)
		}
		if _, err := abandoned.Recv(); status.Code(err) != codes.Canceled {
			t.Errorf("the abandoned stream: %v", err)
		}
		got, err = readLog(client.Logs(t.Context(), &agentv1.LogsRequest{Pod: "a", Container: "fails"}))
		if s := status.Convert(err); got != "aaa" || s.Code() != codes.NotFound || len(s.Details()) != 1 || !conn.Idle() {
			t.Errorf("a failure: %q, %v, details %v, idle = %t", got, err, s.Details(), conn.Idle())
		}
		cut, err := client.Logs(t.Context(), &agentv1.LogsRequest{Container: "follows"})
		synctest.Wait()
		server.Stop()
		if _, err := readLog(cut, err); errors.Is(err, io.EOF) || status.Code(err) != codes.Unavailable {
			t.Errorf("a lost server: %v", err)
		}
	})
}
