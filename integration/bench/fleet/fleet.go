// Package fleet simulates many nodes for control plane benchmarks. Its agents have a real agent's listener, and serve
// probes and metrics to servers of any version, but run no pods.
package fleet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/musterhq/muster/integration/bench/load"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/timeseries"
	"github.com/musterhq/muster/internal/timeseries/summary"
	"github.com/musterhq/muster/internal/transport/serve"
	"github.com/musterhq/muster/internal/version"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	seriesv1 "github.com/musterhq/muster/proto/muster/series/v1"
	summaryv1 "github.com/musterhq/muster/proto/muster/summary/v1"
)

// Fleet is the agents of many nodes, told apart by their addresses and ports.
type Fleet struct {
	address netip.Addr
	hosts   int // consecutive addresses
	agents  []*agent
	stop    context.CancelFunc
	serving sync.WaitGroup
}

// Start makes nodes by an administrator's client; their agents serve at the address,
// which the servers must reach, with the certificate that the token gets. The edits change node i before
// it is created. Servers accept that shared certificate only for probes.
func Start(ctx context.Context, client kubernetes.Interface, token string, address netip.Addr, nodes int, edits ...func(i int, node *corev1.Node)) (*Fleet, error) {
	parsed, err := join.ParseToken(token)
	if err != nil {
		return nil, err
	}
	granted, err := join.Join(ctx, join.Request{Token: parsed, Role: clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE, Name: namePrefix + "probes"})
	if err != nil {
		return nil, err
	}
	return start(ctx, client, slices.Repeat([]*pki.KeyPair{granted.KeyPair}, nodes), address, 1, edits)
}

// StartWithCA is like Start, but issues a certificate to each node, so that servers also read the nodes' metrics.
// The sharedHosts addresses from the given one must be local.
func StartWithCA(ctx context.Context, client kubernetes.Interface, ca *pki.CA, address netip.Addr, nodes int, edits ...func(i int, node *corev1.Node)) (*Fleet, error) {
	var pairs []*pki.KeyPair
	for i := range nodes {
		pair, err := ca.IssuePair(pki.NodeIdentity(name(i)), nil, 24*time.Hour)
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, pair)
	}
	return start(ctx, client, pairs, address, sharedHosts, edits)
}

func start(ctx context.Context, client kubernetes.Interface, pairs []*pki.KeyPair, address netip.Addr, hosts int, edits []func(int, *corev1.Node)) (*Fleet, error) {
	f := &Fleet{address: address, hosts: hosts}
	for i, pair := range pairs {
		f.agents = append(f.agents, &agent{node: name(i), pair: pair, history: history{node: name(i)}})
	}
	if err := f.Listen(); err != nil {
		return nil, err
	}
	if err := f.create(ctx, client, len(pairs), edits); err != nil {
		return nil, errors.Join(err, f.Stop())
	}
	return f, nil
}

// Register creates the same nodes as Start, but ready and without agents, because Kubernetes does not probe nodes.
func Register(ctx context.Context, client kubernetes.Interface, address netip.Addr, nodes int, edits ...func(i int, node *corev1.Node)) error {
	ready := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionTrue, LastHeartbeatTime: metav1.Now()}
	return (&Fleet{address: address}).create(ctx, client, nodes, edits, ready)
}

func (f *Fleet) create(ctx context.Context, client kubernetes.Interface, nodes int, edits []func(int, *corev1.Node), conditions ...corev1.NodeCondition) error {
	return load.Each(ctx, 32, nodes, func(ctx context.Context, i int) error {
		node := f.node(i)
		node.Status.Conditions = conditions
		for _, edit := range edits {
			edit(i, node)
		}
		_, err := client.CoreV1().Nodes().Create(ctx, node, metav1.CreateOptions{})
		return err
	})
}

// Stop ends all agents, as if the machines were there and the agents were not.
func (f *Fleet) Stop() error {
	f.stop()
	f.serving.Wait()
	return nil
}

// Unread returns the number of nodes whose metrics no server has read yet.
func (f *Fleet) Unread() (nodes int) {
	for _, a := range f.agents {
		if !a.history.read.Load() {
			nodes++
		}
	}
	return nodes
}

// agent is one node's. It is always ready.
type agent struct {
	agentv1.UnimplementedAgentServiceServer
	node    string
	pair    *pki.KeyPair
	history history
}

func (a *agent) serve(ctx context.Context, listener net.Listener) {
	both := serve.NewBoth(slog.New(slog.DiscardHandler), listener, a.pair, access.NewGuard(access.UserFromPeer), http.NotFoundHandler())
	polled := both.Lasting()
	agentv1.RegisterAgentServiceServer(polled, a)
	seriesv1.RegisterSeriesServiceServer(polled, timeseries.NewService(&a.history))
	summaryv1.RegisterSummaryServiceServer(polled, summary.Service{Node: a.node, Store: &a.history})
	_ = both.Run(ctx) // After a failure, the node is not ready.
}

// Ping answers a probe.
func (a *agent) Ping(context.Context, *agentv1.PingRequest) (*agentv1.PingResponse, error) {
	return &agentv1.PingResponse{Node: a.node, BootId: a.node, Ready: true}, nil
}

const namePrefix = "fleet-"

func name(i int) string { return fmt.Sprintf("%s%04d", namePrefix, i) }

// node is a machine of 32 cores.
func (f *Fleet) node(i int) *corev1.Node {
	capacity := corev1.ResourceList{
		corev1.ResourceCPU: resource.MustParse("32"), corev1.ResourceMemory: resource.MustParse("256Gi"),
		corev1.ResourcePods: resource.MustParse("250"),
	}
	return &corev1.Node{
		Name: name(i), Labels: map[string]string{
			corev1.LabelHostname: name(i), corev1.LabelOSStable: "linux", corev1.LabelArchStable: "amd64",
			corev1.LabelTopologyZone: fmt.Sprintf("zone-%d", i%3),
		},
		Status: corev1.NodeStatus{
			Capacity: capacity, Allocatable: capacity,
			Addresses: []corev1.NodeAddress{
				{Type: corev1.NodeInternalIP, Address: f.endpoint(i).Addr().String()}, {Type: corev1.NodeHostName, Address: name(i)},
			},
			DaemonEndpoints:  corev1.NodeDaemonEndpoints{KubeletEndpoint: corev1.DaemonEndpoint{Port: int32(f.endpoint(i).Port())}},
			NodeInfo:         corev1.NodeSystemInfo{KubeletVersion: version.Kubernetes(version.Version)},
			DeclaredFeatures: nodefeatures.Declared(),
		},
	}
}

// WaitReady waits until the node monitor found all nodes ready.
func WaitReady(ctx context.Context, client kubernetes.Interface, nodes int) error {
	ready := map[string]bool{}
	err := load.Watch(ctx, client.CoreV1().Nodes().Watch, func(node *corev1.Node) bool {
		delete(ready, node.Name)
		if usable(node) {
			ready[node.Name] = true
		}
		return len(ready) >= nodes
	})
	if err != nil {
		return fmt.Errorf("wait for %d nodes: %d are ready: %w", nodes, len(ready), err)
	}
	return nil
}

func usable(node *corev1.Node) bool {
	return nodestate.Ready(node) && len(node.Spec.Taints) == 0
}
