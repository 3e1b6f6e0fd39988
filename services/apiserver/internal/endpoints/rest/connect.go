package rest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"

	"github.com/musterhq/muster/internal/transport/stream"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/podproxy"
)

// Agents reaches pods through their nodes' agents. address is the agent's, and errors are gRPC statuses. Exec
// and Dial return once the agent has responded.
type Agents interface {
	// Transport carries requests to the HTTPS API of a node's agent.
	Transport(node string) *http.Transport
	// Logs streams a container's log. It blocks until the log ends, send fails or
	// ctx ends.
	Logs(ctx context.Context, node, address string, request *agentv1.LogsRequest, send func([]byte) error) error
	// Exec prepares a command in a container. Cancelling ctx ends the command.
	Exec(ctx context.Context, node, address string, start *agentv1.ExecStart) (stream.Command, error)
	// Dial connects to a port of a pod. ctx bounds only the connection attempt.
	Dial(ctx context.Context, node, address string, start *agentv1.DialStart) (net.Conn, error)
}

// connector serves the subresources that connect a client to a pod, a Service or a node: log, exec, attach,
// portforward and proxy.
type connector struct {
	objects  *objects.Service
	agents   Agents
	backends *podproxy.Finder
	stall    time.Duration
	logger   *slog.Logger
}

// authorizeConnect authorizes and admits a stream request, and returns its pod. A stream requires the create
// verb even if it is opened by GET, because it does more than read.
func (c *connector) authorizeConnect(r *http.Request, t objects.Target) (*corev1.Pod, error) {
	if err := c.objects.Authorize(r.Context(), subresourceVerbOf(r.Method), t); err != nil {
		return nil, err
	}
	if err := c.objects.Authorize(r.Context(), "create", t); err != nil {
		return nil, err
	}
	pod, err := c.getPod(r.Context(), t)
	if err != nil {
		return nil, err
	}
	if err := c.admitEntry(r.Context(), t, pod); err != nil {
		return nil, err
	}
	if !stream.IsUpgrade(r) {
		return nil, apierrors.NewBadRequest("Upgrade request required")
	}
	return pod, c.admitStream(r, t)
}

// getPod reads the pod of an authorised request. A large pod is charged until ctx ends.
func (c *connector) getPod(ctx context.Context, t objects.Target) (*corev1.Pod, error) {
	reading, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	t.Subresource = ""
	stored, err := c.objects.Read(reading, t)
	if err != nil {
		return nil, err
	}
	if err := c.chargePod(ctx, stored); err != nil {
		return nil, err
	}
	obj, err := stored.Decode()
	if err != nil {
		return nil, err
	}
	pod, ok := obj.(*corev1.Pod)
	if !ok {
		return nil, apierrors.NewMethodNotSupported(t.Kind.GroupResource(), "connect")
	}
	return pod, nil
}

// exec runs a command in a container, or attaches to the container's process.
func (c *connector) exec(w http.ResponseWriter, r *http.Request, t objects.Target) error {
	pod, err := c.authorizeConnect(r, t)
	if err != nil {
		return err
	}
	q := r.URL.Query()
	container, err := containerOf(q.Get("container"), pod)
	if err != nil {
		return err
	}
	address, err := c.streamAddress(r.Context(), pod)
	if err != nil {
		return err
	}
	o := stream.Options{Stdin: isSet(q, "stdin"), Stdout: isSet(q, "stdout"), Stderr: isSet(q, "stderr"), TTY: isSet(q, "tty")}
	if t.Subresource == "exec" {
		o.Command = q["command"]
		if len(o.Command) == 0 {
			return apierrors.NewBadRequest("you must specify at least one command for the container")
		}
	}
	grant, err := c.grant(r.Context(), t, pod, container, o.Command)
	if err != nil {
		return err
	}
	stream.ServeCommand(w, r, o, func(ctx context.Context) (stream.Command, error) {
		command, err := c.agents.Exec(ctx, pod.Spec.NodeName, address, &agentv1.ExecStart{
			Namespace: pod.Namespace, Pod: pod.Name, PodUid: string(pod.UID), Container: container,
			Command: o.Command, Stdin: o.Stdin, Stdout: o.Stdout, Stderr: o.Stderr && !o.TTY, Tty: o.TTY, Grant: grant,
		})
		return command, dialing(address, err)
	})
	return nil
}

// dialing returns Kubernetes' error for a kubelet that cannot be reached.
func dialing(address string, err error) error {
	if code := status.Code(err); code == codes.Unavailable || code == codes.DeadlineExceeded {
		return fmt.Errorf("error dialing backend: dial tcp %s: %s", address, status.Convert(err).Message())
	}
	return err
}

// portForward connects a client to ports of a pod.
func (c *connector) portForward(w http.ResponseWriter, r *http.Request, t objects.Target) error {
	pod, err := c.authorizeConnect(r, t)
	if err != nil {
		return err
	}
	address, err := c.streamAddress(r.Context(), pod)
	if err != nil {
		return err
	}
	var ports []int32
	for _, text := range r.URL.Query()["ports"] {
		port, err := strconv.ParseUint(text, 10, 16)
		if err != nil || port == 0 {
			return apierrors.NewBadRequest(fmt.Sprintf("invalid query parameter ports: %q is not a valid port", text))
		}
		ports = append(ports, int32(port))
	}
	stream.ServePorts(w, r, pod.Name, string(pod.UID), ports, func(ctx context.Context, port uint16) (net.Conn, error) {
		conn, err := c.agents.Dial(ctx, pod.Spec.NodeName, address, &agentv1.DialStart{
			Namespace: pod.Namespace, Pod: pod.Name, PodUid: string(pod.UID), Port: uint32(port),
		})
		if status.Code(err) == codes.Unavailable && c.deleted(ctx, t, pod) {
			return nil, status.Errorf(codes.NotFound, "pod %s/%s has been deleted", pod.Namespace, pod.Name)
		}
		return conn, err
	})
	return nil
}

// deleted reports whether the pod of an open connection no longer exists.
func (c *connector) deleted(ctx context.Context, t objects.Target, pod *corev1.Pod) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	now, err := c.getPod(ctx, t)
	return apierrors.IsNotFound(err) || (err == nil && now.UID != pod.UID)
}

// streamAddress returns the address of the agent of the pod's node.
func (c *connector) streamAddress(ctx context.Context, pod *corev1.Pod) (string, error) {
	if pod.Spec.NodeName == "" {
		return "", apierrors.NewBadRequest(fmt.Sprintf("pod %s does not have a host assigned", pod.Name))
	}
	return c.backends.Agent(ctx, pod.Spec.NodeName)
}
