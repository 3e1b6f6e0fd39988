package serve_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/internal/transport/serve"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// talkative tells a client of nodes without end, or with a pause after the first.
type talkative struct {
	clusterv1.UnimplementedClusterServiceServer
	ended chan error
}

func (s talkative) WatchLiveness(_ *clusterv1.WatchLivenessRequest, stream grpc.ServerStreamingServer[clusterv1.WatchLivenessResponse]) error {
	r := &clusterv1.WatchLivenessResponse{Nodes: make([]*clusterv1.NodeLiveness, 1000)}
	for i := range r.GetNodes() {
		r.Nodes[i] = &clusterv1.NodeLiveness{Node: "a-node-with-a-name-that-is-rather-long"}
	}
	for {
		if err := stream.Send(r); err != nil {
			s.ended <- err
			return err
		}
	}
}

func (s talkative) ListMembers(_ context.Context, _ *clusterv1.ListMembersRequest) (*clusterv1.ListMembersResponse, error) {
	return &clusterv1.ListMembersResponse{}, nil
}

// A client that does not read loses its connection; another one, which does, does
// not.
func TestReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		readers := serve.NewReaders(time.Minute, account.New(account.DefaultLimits(), nil))
		server := grpc.NewServer(grpc.StreamInterceptor(readers.Watch))
		service := talkative{ended: make(chan error, 1)}
		clusterv1.RegisterClusterServiceServer(server, service)
		n := serveInMemory(t, server, readers)
		dial := func() clusterv1.ClusterServiceClient { return clusterv1.NewClusterServiceClient(n.connect(t)) }
		idle := dial()
		if _, err := idle.ListMembers(t.Context(), &clusterv1.ListMembersRequest{}); err != nil {
			t.Fatal(err)
		}
		stuck, err := dial().WatchLiveness(t.Context(), &clusterv1.WatchLivenessRequest{})
		if err != nil {
			t.Fatal(err)
		}
		if err := <-service.ended; err == nil {
			t.Error("the stream ended well")
		}
		for err = nil; err == nil; {
			_, err = stuck.Recv()
		}
		if status.Code(err) != codes.Unavailable {
			t.Errorf("the client that did not read: %v", err)
		}
		if _, err := idle.ListMembers(t.Context(), &clusterv1.ListMembersRequest{}); err != nil {
			t.Errorf("another client: %v", err)
		}
		reading, err := dial().WatchLiveness(t.Context(), &clusterv1.WatchLivenessRequest{})
		if err != nil {
			t.Fatal(err)
		}
		for range 100 {
			if _, err := reading.Recv(); err != nil {
				t.Fatalf("a client that reads: %v", err)
			}
		}
	})
}

func TestReadersAllowAMethodMoreTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		readers := serve.NewReaders(time.Minute, account.New(account.DefaultLimits(), nil))
		readers.Allow(clusterv1.ClusterService_WatchLiveness_FullMethodName, time.Hour)
		server := grpc.NewServer(grpc.StreamInterceptor(readers.Watch))
		service := talkative{ended: make(chan error, 1)}
		clusterv1.RegisterClusterServiceServer(server, service)
		client := clusterv1.NewClusterServiceClient(serveInMemory(t, server, readers).connect(t))
		stream, err := client.WatchLiveness(t.Context(), &clusterv1.WatchLivenessRequest{})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour - time.Second)
		for range 100 { // more than the buffers hold
			if _, err := stream.Recv(); err != nil {
				t.Fatalf("a client that reads again in time: %v", err)
			}
		}
		start := time.Now()
		<-service.ended
		if waited := time.Since(start); waited != time.Hour {
			t.Errorf("the stream ended after %v", waited)
		}
	})
}
