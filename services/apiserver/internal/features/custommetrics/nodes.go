package custommetrics

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"

	podscrapev1 "github.com/musterhq/muster/proto/muster/podscrape/v1"
)

const (
	// callTimeout is how long a node may take. An agent waits for its pods for up to three seconds.
	callTimeout = 4 * time.Second
	// connLifetime is how long a connection is reused. Autoscalers call the same nodes every two seconds.
	connLifetime = 30 * time.Second
	// maxConcurrentCalls is how many nodes one request calls at once.
	maxConcurrentCalls = 256
)

// Agents connects to nodes. It is called from many goroutines.
type Agents interface {
	// ReachableAddress returns the address of a node's agent, or an error if the node is known to be down.
	ReachableAddress(ctx context.Context, node string) (string, error)
	// PodScrape does not block. The caller closes the connection.
	PodScrape(node, address string) (podscrapev1.PodScrapeServiceClient, io.Closer, error)
}

// nodes calls agents over shared connections.
type nodes struct {
	agents  Agents
	ended   chan struct{}
	closers sync.WaitGroup

	mu    sync.Mutex
	conns map[[2]string]podscrapev1.PodScrapeServiceClient // by node and address; nil after Run
}

// Run returns when ctx has ended and all connections are closed.
func (s *Service) Run(ctx context.Context) error {
	<-ctx.Done()
	s.nodes.mu.Lock()
	s.nodes.conns = nil
	s.nodes.mu.Unlock()
	close(s.nodes.ended)
	s.nodes.closers.Wait()
	return nil
}

func (n *nodes) connect(node, address string) (podscrapev1.PodScrapeServiceClient, error) {
	key := [2]string{node, address}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.conns == nil {
		return nil, errors.New("the server is shutting down")
	}
	if client := n.conns[key]; client != nil {
		return client, nil
	}
	client, conn, err := n.agents.PodScrape(node, address)
	if err != nil {
		return nil, err
	}
	n.conns[key] = client
	n.closers.Go(func() {
		n.sleep(connLifetime)
		n.mu.Lock()
		delete(n.conns, key)
		n.mu.Unlock()
		n.sleep(callTimeout) // Calls in flight finish.
		_ = conn.Close()
	})
	return client, nil
}

func (n *nodes) sleep(d time.Duration) {
	select {
	case <-n.ended:
	case <-time.After(d):
	}
}

// reading is the result for one pod.
type reading struct {
	pod *corev1.Pod
	*podscrapev1.Reading
}

// read sends the request to the nodes of the pods, and returns a reading for each pod, in order.
func (n *nodes) read(ctx context.Context, pods []*corev1.Pod, request *podscrapev1.ReadRequest) []reading {
	out, byNode := make([]reading, len(pods)), map[string][]int{}
	for i, pod := range pods {
		out[i] = reading{pod, &podscrapev1.Reading{Error: "the pod is not running yet"}}
		if pod.Status.Phase != corev1.PodPending && pod.Spec.NodeName != "" {
			byNode[pod.Spec.NodeName] = append(byNode[pod.Spec.NodeName], i)
		}
	}
	var calls errgroup.Group
	calls.SetLimit(maxConcurrentCalls)
	for node, indexes := range byNode {
		own := proto.CloneOf(request)
		for _, i := range indexes {
			own.Pods = append(own.Pods, pods[i].Name)
		}
		calls.Go(func() error {
			readings, err := n.call(ctx, node, own)
			for at, i := range indexes {
				if err != nil {
					out[i].Error = err.Error()
				} else {
					out[i].Reading = readings[at]
				}
			}
			return nil
		})
	}
	_ = calls.Wait()
	return out
}

func (n *nodes) call(ctx context.Context, node string, request *podscrapev1.ReadRequest) ([]*podscrapev1.Reading, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	address, err := n.agents.ReachableAddress(ctx, node)
	if err != nil {
		return nil, errors.New(status.Convert(err).Message())
	}
	client, err := n.connect(node, address)
	if err != nil {
		return nil, err
	}
	response, err := client.Read(ctx, request)
	switch {
	case err != nil:
		return nil, fmt.Errorf("node %s: %.300s", node, status.Convert(err).Message())
	case len(response.GetReadings()) != len(request.GetPods()):
		return nil, fmt.Errorf("node %s returned an incomplete response", node)
	}
	return response.GetReadings(), nil
}
