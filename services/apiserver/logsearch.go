package apiserver

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
	"github.com/musterhq/muster/services/apiserver/internal/agentclient"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/logsearch"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// registerLogSearch registers LogService.
func (s *Server) registerLogSearch() {
	searcher := logsearch.New(logCluster{s.objects, s.agents})
	logsv1.RegisterLogServiceServer(s.grpc, logService{searcher: searcher, rpc: s.rpc})
}

// logService implements LogService, and audits each search as a request for pods/log.
type logService struct {
	logsv1.UnimplementedLogServiceServer
	searcher *logsearch.Searcher
	rpc      *rpc.Service
}

// Search implements LogService.
func (l logService) Search(r *logsv1.SearchRequest, stream logsv1.LogService_SearchServer) error {
	q := r.GetQuery()
	equivalent := &apiv1.GetRequest{Key: &apiv1.ObjectKey{Type: "k8s.io.api.core.v1.Pod", Namespace: q.GetNamespace(), Name: q.GetPod()}, Subresource: "log"}
	return l.rpc.AuditStream(stream, logsv1.LogService_Search_FullMethodName, equivalent, func() error {
		return l.searcher.Search(stream.Context(), q, stream.Send)
	})
}

// logCluster implements logsearch.Cluster.
type logCluster struct {
	objects *objects.Service
	*agentclient.Client
}

func (c logCluster) target(kind, name string) objects.Target {
	k, _ := c.objects.Kinds().ByKind(corev1.SchemeGroupVersion.WithKind(kind))
	return objects.Target{Kind: k, Name: name}
}

// Authorize implements logsearch.Cluster.
func (c logCluster) Authorize(ctx context.Context, namespace, pod string) error {
	t := c.target("Pod", pod)
	t.Namespace, t.Subresource = namespace, "log"
	return c.objects.Authorize(ctx, "get", t)
}

// NamespaceCreated implements logsearch.Cluster.
func (c logCluster) NamespaceCreated(ctx context.Context, name string) (time.Time, error) {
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

// Nodes implements logsearch.Cluster.
func (c logCluster) Nodes(ctx context.Context) ([]logsearch.Node, error) {
	all, err := c.objects.ReadList(ctx, c.target("Node", ""), "", "")
	if err != nil {
		return nil, err
	}
	nodes := make([]logsearch.Node, len(all))
	for i, stored := range all {
		obj, err := stored.Decode()
		if err != nil {
			return nil, err
		}
		node := obj.(*corev1.Node)
		nodes[i].Name = node.Name
		if !slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionUnknown
		}) {
			nodes[i].Address, _ = agentclient.Address(node) // A node without an address is unreachable too.
		}
	}
	return nodes, nil
}
