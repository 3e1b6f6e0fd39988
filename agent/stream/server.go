// Package stream serves exec, attach and port forwarding for the API server and the kubelet API.
package stream

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
)

// Pods finds this node's pods.
type Pods interface {
	Get(namespace, name string) (*corev1.Pod, bool)
}

// Runtime is the part of a container runtime that finds containers and talks with them.
type Runtime interface {
	Pod(ctx context.Context, podUID string) (runtime.Pod, error)
	runtime.Sessions
}

// chunk bounds one message, in bytes.
const chunk = 32 << 10

// Server serves the streaming calls of the AgentService.
type Server struct {
	pods    Pods
	runtime Runtime
	// Redact removes a pod's Secret values from a command's output. Set it before the first call.
	Redact func(podUID, output string) string
}

// New returns a Server.
func New(pods Pods, r Runtime) *Server { return &Server{pods: pods, runtime: r} }

// pod finds a pod of this node; an empty uid is any.
func (s *Server) pod(namespace, name, uid string) (*corev1.Pod, error) {
	p, ok := s.pods.Get(namespace, name)
	if !ok || (uid != "" && string(p.UID) != uid) {
		return nil, status.Error(codes.NotFound, "pod does not exist") // kubelet's message
	}
	return p, nil
}

// container finds the running instance of a pod's container.
func (s *Server) container(ctx context.Context, podUID, name string) (runtime.Container, error) {
	state, err := s.runtime.Pod(ctx, podUID)
	if err != nil && !errors.Is(err, runtime.ErrNotFound) {
		return runtime.Container{}, status.Error(codes.Internal, err.Error())
	}
	for _, c := range state.Containers {
		if c.Name == name && c.State == runtime.Running {
			return c, nil
		}
	}
	return runtime.Container{}, status.Errorf(codes.NotFound, "container not found (%q)", name)
}

// failure turns an error of the runtime into a gRPC status. Where the call itself was
// cancelled, that is the error.
func failure(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return status.FromContextError(ctx.Err()).Err()
	}
	code := codes.Internal
	if errors.Is(err, runtime.ErrNotFound) {
		code = codes.NotFound
	}
	return status.Error(code, err.Error())
}
