// Package address injects faults into the node that announces a load balancer IP. It measures what a client
// on the same network sees: how long requests fail, and how long two nodes announce the IP at the same
// time.
package address

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/integration/chaos/processes"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

const (
	namespace, name = "default", "chaos"
	port            = 80
	// steady is how long one node has to have answered before the next fault.
	steady = 8 * time.Second
	// timeout is how long that may take.
	timeout = 3 * time.Minute
)

// Site is a cluster, a Service with an address of the pool, and a client that asks there. What
// answers is this process, through the Service: no pod is lost with a node.
type Site struct {
	cluster *processes.Cluster
	admin   *sdk.Client
	backend net.Listener
	address netip.Addr
	client  *client
	finder  *finder
}

// Open makes the Service, and returns when it answers. Close must follow, also after an error.
func Open(ctx context.Context, cluster *processes.Cluster) (*Site, error) {
	s := &Site{cluster: cluster}
	var err error
	if s.admin, err = cluster.Dial(); err != nil {
		return s, err
	}
	if s.backend, err = net.Listen("tcp", net.JoinHostPort(cluster.Outside().String(), "0")); err != nil {
		return s, err
	}
	go serve(s.backend)
	if err := s.expose(ctx); err != nil {
		return s, err
	}
	if s.finder, err = newFinder(cluster.Outside(), s.address); err != nil {
		return s, err
	}
	s.client = newClient(netip.AddrPortFrom(s.address, port))
	return s, s.settle(ctx)
}

// expose creates the Service, whose one endpoint is this process, and waits for its address.
func (s *Site) expose(ctx context.Context) error {
	meta := metav1.ObjectMeta{Namespace: namespace, Name: name}
	if err := create(ctx, s.admin, &corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{
		Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Port: port}},
	}}); err != nil {
		return err
	}
	meta.Labels = map[string]string{discoveryv1.LabelServiceName: name}
	at := s.backend.Addr().(*net.TCPAddr)
	if err := create(ctx, s.admin, &discoveryv1.EndpointSlice{
		ObjectMeta: meta, AddressType: discoveryv1.AddressTypeIPv4,
		Endpoints: []discoveryv1.Endpoint{{Addresses: []string{at.IP.String()}}},
		Ports:     []discoveryv1.EndpointPort{{Name: new(""), Port: new(int32(at.Port)), Protocol: ptr.To(corev1.ProtocolTCP)}},
	}); err != nil {
		return err
	}
	return until(ctx, timeout, func(ctx context.Context) error {
		service, err := sdk.Get[*corev1.Service](ctx, s.admin, namespace, name)
		if err != nil {
			return err
		}
		if addresses := lbpool.Addresses(service); len(addresses) == 1 {
			s.address = addresses[0]
			return nil
		}
		return fmt.Errorf("the load balancer has no address: %+v", service.Status)
	})
}

// create insists: a cluster that has just started may be busy.
func create[T sdk.Object](ctx context.Context, admin *sdk.Client, obj T) error {
	return until(ctx, timeout, func(ctx context.Context) error {
		_, err := sdk.Create(ctx, admin, obj)
		if apierrors.IsAlreadyExists(err) { // The first answer was lost.
			return nil
		}
		return err
	})
}

// owner is the node that the Service's status names.
func (s *Site) owner(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	service, err := sdk.Get[*corev1.Service](ctx, s.admin, namespace, name)
	if err != nil {
		return "", err
	}
	if owner := lbpool.Owner(&service.Status); owner != "" {
		return owner, nil
	}
	return "", errors.New("no node answers for the address")
}

// settle waits until all nodes are ready and one of them has answered for a while.
func (s *Site) settle(ctx context.Context) error {
	return until(ctx, timeout, func(ctx context.Context) error {
		page, err := sdk.List[*corev1.Node](ctx, s.admin, sdk.ListOptions{})
		if err != nil {
			return err
		}
		for _, n := range page.Items {
			for _, c := range n.Status.Conditions {
				if c.Type == corev1.NodeReady && c.Status != corev1.ConditionTrue {
					return fmt.Errorf("node %s is not ready: %s", n.Name, c.Message)
				}
			}
		}
		since := time.Now().Add(-steady)
		if who := s.finder.heard(since); len(who) != 1 {
			return fmt.Errorf("%d nodes say that they have the address", len(who))
		}
		if gap := s.client.silence(since, time.Now()); gap > time.Second {
			return fmt.Errorf("%v: no answer for %v", s.address, gap.Round(time.Millisecond))
		}
		return nil
	})
}

// Close ends the client.
func (s *Site) Close() error {
	var errs []error
	if s.client != nil {
		s.client.close()
	}
	if s.finder != nil {
		errs = append(errs, s.finder.close())
	}
	if s.backend != nil {
		errs = append(errs, s.backend.Close())
	}
	if s.admin != nil {
		errs = append(errs, s.admin.Close())
	}
	return errors.Join(errs...)
}

// until repeats f until it succeeds, and returns its last error otherwise.
func until(ctx context.Context, within time.Duration, f func(context.Context) error) error {
	const attempt = 10 * time.Second
	for end := time.Now().Add(within); ; wait.Sleep(ctx, 250*time.Millisecond) {
		trying, cancel := context.WithTimeout(ctx, attempt)
		err := f(trying)
		cancel()
		if err == nil || ctx.Err() != nil || time.Now().After(end) {
			return err
		}
	}
}
