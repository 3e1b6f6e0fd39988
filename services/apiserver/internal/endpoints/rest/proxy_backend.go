package rest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/podproxy"
)

// proxyName is the name in a proxy's path: "name", "name:port" or "scheme:name:port".
type proxyName struct{ id, scheme, name, port string }

// backendFuncs find the backend of an object, by resource.
var backendFuncs = map[string]struct {
	word string
	find func(*connector, context.Context, objects.Target, proxyName) (destination, error)
}{
	"pods": {"pod", (*connector).podBackend}, "services": {"service", (*connector).serviceBackend}, "nodes": {"node", (*connector).nodeBackend},
}

// backendOf finds the backend for the name in a proxy's path.
func (c *connector) backendOf(r *http.Request, t objects.Target) (destination, error) {
	f := backendFuncs[t.Kind.Resource]
	n := proxyName{id: t.Name}
	var valid bool
	n.scheme, n.name, n.port, valid = utilnet.SplitSchemeNamePort(t.Name)
	if !valid {
		return destination{}, apierrors.NewBadRequest(fmt.Sprintf("invalid %s request %q", f.word, t.Name))
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	t.Name = n.name
	return f.find(c, ctx, t, n)
}

func (c *connector) podBackend(ctx context.Context, t objects.Target, n proxyName) (destination, error) {
	pod, err := c.getPod(ctx, t)
	if err != nil {
		return destination{}, err
	}
	port := n.port
	if port == "" {
		port = firstPort(&pod.Spec)
	}
	if ip := net.ParseIP(pod.Status.PodIP); ip == nil || !ip.IsGlobalUnicast() {
		return destination{}, apierrors.NewBadRequest("address not allowed")
	}
	b := destination{scheme: n.scheme, host: pod.Status.PodIP}
	if port != "" {
		b.host = net.JoinHostPort(pod.Status.PodIP, port)
	}
	b.transport = insecureTransport(func(ctx context.Context, _, address string) (net.Conn, error) {
		number, err := portOf(address)
		if err != nil {
			return nil, err
		}
		return c.backends.Dial(ctx, podproxy.Pod{Node: pod.Spec.NodeName, Namespace: pod.Namespace, Name: pod.Name, UID: string(pod.UID)}, number)
	})
	return b, nil
}

// firstPort is the first port of the pod's containers; empty if they list none.
func firstPort(spec *corev1.PodSpec) string {
	for i := range spec.Containers {
		if ports := spec.Containers[i].Ports; len(ports) > 0 {
			return strconv.Itoa(int(ports[0].ContainerPort))
		}
	}
	return ""
}

func portOf(address string) (int32, error) {
	_, text, err := net.SplitHostPort(address)
	if err != nil {
		return 0, err
	}
	number, err := strconv.ParseUint(text, 10, 16)
	if err != nil || number == 0 {
		return 0, fmt.Errorf("address %s: invalid port", address)
	}
	return int32(number), nil
}

// serviceBackend chooses an endpoint of the service at random.
func (c *connector) serviceBackend(ctx context.Context, t objects.Target, n proxyName) (destination, error) {
	found, err := c.backends.Service(ctx, t.Namespace, t.Name, n.port)
	if errors.Is(err, podproxy.ErrNoEndpoints) {
		return destination{}, apierrors.NewServiceUnavailable(fmt.Sprintf("%s for service %q", podproxy.ErrNoEndpoints, n.id))
	}
	return destination{scheme: n.scheme, host: found.Host, transport: insecureTransport(found.Dial)}, err
}

// nodeBackend returns a port of the node. With no port, or the agent's, it is the kubelet API that the agent
// serves.
func (c *connector) nodeBackend(ctx context.Context, _ objects.Target, n proxyName) (destination, error) {
	address, err := c.backends.Agent(ctx, n.name)
	if err != nil {
		return destination{}, err
	}
	host, own, err := net.SplitHostPort(address)
	if err != nil {
		return destination{}, apierrors.NewInternalError(err)
	}
	if n.port == "" || n.port == own {
		return destination{scheme: "https", host: address, transport: c.agents.Transport(n.name)}, nil
	}
	if _, tunnelled := nodelink.TunnelledNode(address); tunnelled {
		return destination{}, apierrors.NewServiceUnavailable(fmt.Sprintf("node %q is reached through a tunnel, which forwards only port %s: use the proxy of a pod or a Service", n.name, own))
	}
	return destination{scheme: n.scheme, host: net.JoinHostPort(host, n.port), transport: insecureTransport(podproxy.Direct)}, nil
}
