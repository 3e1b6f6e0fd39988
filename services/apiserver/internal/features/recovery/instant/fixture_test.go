package instant_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/transport/stream"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/instant"
)

// uploadTime is how long a node continues after its capture.
const uploadTime = time.Hour

// agent performs the steps of a barrier without any volumes.
type agent struct {
	volumev1.UnimplementedSnapshotServiceServer
	// absent is an agent that the capture's request does not reach.
	absent bool
	// delays has the durations of the first steps of each kind, and rejections counts the failures of the last step.
	delays     map[volumev1.BarrierStep][]time.Duration
	rejections int

	frozen, thawed time.Time
	prepared       int
	captured       chan struct{}
}

func (a *agent) Synchronize(call volumev1.SnapshotService_SynchronizeServer) error {
	defer close(a.captured)
	for {
		r, err := call.Recv()
		if err != nil {
			return nil
		}
		if a.absent && r.GetBarrier() == "" {
			<-call.Context().Done()
		}
		if delays := a.delays[r.GetStep()]; len(delays) > 0 {
			time.Sleep(delays[0])
			a.delays[r.GetStep()] = delays[1:]
		}
		ok := true
		switch r.GetStep() {
		case prepare:
			a.prepared++
		case freeze:
			a.frozen = time.Now()
		case thaw:
			a.thawed = time.Now()
			ok = a.rejections == 0
			a.rejections = max(0, a.rejections-1)
		case volumev1.BarrierStep_BARRIER_STEP_UNSPECIFIED:
		}
		_ = call.Send(&volumev1.SynchronizeResponse{Ok: ok}) // Recv fails next.
	}
}

// cluster has nodes with the names "0", "1" and so on.
type cluster struct {
	agents  []*agent
	servers []*grpc.Server

	mu sync.Mutex
	// events has the hooks' programs, and the beginning and end of the captures.
	events []string
}

func (c *cluster) note(event string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, event)
}

func (c *cluster) ConnectNode(node *corev1.Node) (*grpc.ClientConn, error) {
	listener, server := bufconn.Listen(1<<16), grpc.NewServer(grpc.WaitForHandlers(true))
	volumev1.RegisterSnapshotServiceServer(server, c.agents[node.Name[0]-'0'])
	c.servers = append(c.servers, server)
	go func() { _ = server.Serve(listener) }()
	return grpc.NewClient("passthrough:///agent", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
}

func (c *cluster) Exec(ctx context.Context, _, _ string, start *agentv1.ExecStart) (stream.Command, error) {
	return command(func(s stream.Streams) (int, error) {
		program := start.GetCommand()[0]
		c.note(start.GetContainer() + ":" + program)
		switch program {
		case "fail":
			_, err := io.WriteString(s.Stderr, strings.Repeat("noise\n", 1000)+"no\x1b space\n")
			return 3, err
		case "hang":
			<-ctx.Done()
			return 0, ctx.Err()
		}
		return 0, nil
	}), ctx.Err()
}

type command func(stream.Streams) (int, error)

func (c command) Run(s stream.Streams) (int, error) { return c(s) }
func (command) Close()                              {}

func (c *cluster) capture(ctx context.Context, pods ...*corev1.Pod) (together bool, err error) {
	request := instant.Request{Pods: pods, Capture: func(_ context.Context, node int, barrier string) {
		a := c.agents[node]
		if a.absent {
			return
		}
		if barrier != "" {
			<-a.captured
		}
		time.Sleep(uploadTime)
		c.note("uploaded")
	}}
	for i, a := range c.agents {
		a.captured = make(chan struct{})
		node := &corev1.Node{Name: string(rune('0' + i))}
		node.Status.NodeInfo.KubeletVersion = "v1.0.0+muster"
		node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.1"}}
		node.Status.DaemonEndpoints.KubeletEndpoint.Port = 10250
		request.Nodes = append(request.Nodes, node)
	}
	together, err = instant.Coordinator{Agents: c, Logger: slog.New(slog.DiscardHandler)}.Capture(ctx, request)
	for _, server := range c.servers {
		server.Stop()
	}
	return together, err
}
