package logsearch

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodestate"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
	"github.com/musterhq/muster/services/apiserver/internal/agentclient"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// Service implements LogService, and audits each search as a request for pods/log.
type Service struct {
	logsv1.UnimplementedLogServiceServer
	searcher *Searcher
	rpc      *rpc.Service
}

// NewService returns a Service.
func NewService(objects *objects.Service, agents *agentclient.Client, rpc *rpc.Service) *Service {
	return &Service{searcher: New(cluster{objects, agents}), rpc: rpc}
}

// Search implements LogService.
func (s *Service) Search(r *logsv1.SearchRequest, stream logsv1.LogService_SearchServer) error {
	q := r.GetQuery()
	key := &apiv1.ObjectKey{Type: "k8s.io.api.core.v1.Pod", Namespace: q.GetNamespace(), Name: q.GetPod()}
	equivalent := &apiv1.GetRequest{Key: key, Subresource: "log"}
	return s.rpc.AuditStream(stream, logsv1.LogService_Search_FullMethodName, equivalent, func() error {
		return s.searcher.Search(stream.Context(), q, stream.Send)
	})
}

// cluster implements Cluster.
type cluster struct {
	objects *objects.Service
	agents  *agentclient.Client
}

func (c cluster) target(kind, name string) objects.Target {
	k, _ := c.objects.Kinds().ByKind(corev1.SchemeGroupVersion.WithKind(kind))
	return objects.Target{Kind: k, Name: name}
}

// Authorize implements Cluster.
func (c cluster) Authorize(ctx context.Context, namespace, pod string) error {
	t := c.target("Pod", pod)
	t.Namespace, t.Subresource = namespace, "log"
	return c.objects.Authorize(ctx, "get", t)
}

// NamespaceCreated implements Cluster.
func (c cluster) NamespaceCreated(ctx context.Context, name string) (time.Time, error) {
	stored, err := c.objects.Read(ctx, c.target("Namespace", name))
	if err != nil {
		return time.Time{}, err
	}
	obj, err := stored.Decode()
	if err != nil {
		return time.Time{}, err
	}
	return obj.(*corev1.Namespace).CreationTimestamp.Time, nil
}

// Nodes implements Cluster.
func (c cluster) Nodes(ctx context.Context) ([]Node, error) {
	all, err := c.objects.ReadList(ctx, c.target("Node", ""), "", "")
	if err != nil {
		return nil, err
	}
	nodes := make([]Node, len(all))
	for i, stored := range all {
		obj, err := stored.Decode()
		if err != nil {
			return nil, err
		}
		node := obj.(*corev1.Node)
		nodes[i].Name = node.Name
		if !nodestate.Unreachable(node) {
			nodes[i].Address, _ = agentclient.Address(node) // A node without an address is unreachable too.
		}
	}
	return nodes, nil
}

// A search buffers responses of all nodes, so their flow control windows are small and fixed.
const (
	scanWindow      = 256 << 10
	maxScanResponse = 1 << 20
)

// ScanLogs implements Cluster.
func (c cluster) ScanLogs(
	ctx context.Context, node, address string, request *logsv1.ScanRequest, receive func(*logsv1.ScanResponse) error,
) error {
	conn, err := c.agents.Connect(node, address, grpc.WithStaticStreamWindowSize(scanWindow), grpc.WithStaticConnWindowSize(scanWindow))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	stream, err := logsv1.NewNodeLogServiceClient(conn).Scan(ctx, request, grpc.MaxCallRecvMsgSize(maxScanResponse))
	for err == nil {
		var response *logsv1.ScanResponse
		if response, err = stream.Recv(); err == nil {
			err = receive(response)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
