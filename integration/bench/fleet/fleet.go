// Package fleet simulates many nodes for control plane benchmarks. Its agents respond to the node monitor's
// probes over TLS with a node certificate, but run no pods.
package fleet

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/musterhq/muster/integration/bench/load"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/version"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// firstPort is the first agent's, below those that the kernel gives to clients.
const firstPort = 20000

// Fleet is the agents of many nodes at one address, told apart by their ports.
type Fleet struct {
	address netip.Addr
	nodes   int
	tls     *tls.Config
	server  []*grpc.Server
	serving sync.WaitGroup
}

// Start makes nodes by an administrator's client; their agents serve at the address,
// which the servers must reach, with the certificate that the token gets. The edits change node i before
// it is created.
func Start(ctx context.Context, client kubernetes.Interface, token string, address netip.Addr, nodes int, edits ...func(i int, node *corev1.Node)) (*Fleet, error) {
	parsed, err := join.ParseToken(token)
	if err != nil {
		return nil, err
	}
	granted, err := join.Join(ctx, join.Request{Token: parsed, Role: clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE, Name: namePrefix + "probes", Level: level})
	if err != nil {
		return nil, err
	}
	f := &Fleet{address: address, nodes: nodes, tls: granted.KeyPair.ServerTLS(tls.RequireAndVerifyClientCert, "h2")}
	if err := f.Listen(); err != nil {
		return nil, err
	}
	if err := f.create(ctx, client, nodes, edits); err != nil {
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
	for _, s := range f.server {
		s.Stop()
	}
	f.serving.Wait()
	f.server = nil
	return nil
}

// Listen makes the agents respond to probes. Start calls it.
func (f *Fleet) Listen() error {
	for i := range f.nodes {
		if err := f.serve(i, f.tls); err != nil {
			return errors.Join(err, f.Stop())
		}
	}
	return nil
}

func (f *Fleet) serve(i int, config *tls.Config) error {
	listener, err := net.Listen("tcp", net.JoinHostPort(f.address.String(), fmt.Sprint(firstPort+i)))
	if err != nil {
		return fmt.Errorf("agent of %s: %w", name(i), err)
	}
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(config)), grpc.ReadBufferSize(0), grpc.StaticStreamWindowSize(1<<16))
	agentv1.RegisterAgentServiceServer(server, agent{node: name(i)})
	f.server = append(f.server, server)
	f.serving.Go(func() { _ = server.Serve(listener) }) // it ends with Stop
	return nil
}

// agent is one node's. It is always ready.
type agent struct {
	agentv1.UnimplementedAgentServiceServer
	node string
}

// Ping answers a probe.
func (a agent) Ping(context.Context, *agentv1.PingRequest) (*agentv1.PingResponse, error) {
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
		ObjectMeta: metav1.ObjectMeta{Name: name(i), Labels: map[string]string{
			corev1.LabelHostname: name(i), corev1.LabelOSStable: "linux", corev1.LabelArchStable: "amd64",
			corev1.LabelTopologyZone: fmt.Sprintf("zone-%d", i%3),
		}},
		Status: corev1.NodeStatus{
			Capacity: capacity, Allocatable: capacity,
			Addresses: []corev1.NodeAddress{
				{Type: corev1.NodeInternalIP, Address: f.address.String()}, {Type: corev1.NodeHostName, Address: name(i)},
			},
			DaemonEndpoints: corev1.NodeDaemonEndpoints{KubeletEndpoint: corev1.DaemonEndpoint{Port: int32(firstPort + i)}},
			NodeInfo:        corev1.NodeSystemInfo{KubeletVersion: version.Kubernetes(version.Version)},
		},
	}
}

// WaitReady waits until the node monitor found all nodes ready.
func WaitReady(ctx context.Context, client kubernetes.Interface, nodes int) error {
	ready := map[string]bool{}
	err := load.Watch(ctx, client.CoreV1().Nodes().Watch, func(node *corev1.Node) bool {
		if delete(ready, node.Name); usable(node) {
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
