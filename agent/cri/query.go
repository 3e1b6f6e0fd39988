package cri

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	specs "github.com/opencontainers/runtime-spec/specs-go"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	criv1 "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/musterhq/muster/agent/runtime"
)

// pod is a sandbox with its containers.
type pod struct {
	runtime.Pod
	// api is empty if the pod is not in the API cache, as after a forced deletion.
	api *corev1.Pod
}

// container is a container with its pod.
type container struct {
	runtime.Container
	pod  pod
	spec *specs.Spec
}

// pods returns the pods that have a sandbox or a container whose ID begins with prefix.
func (s *server) pods(ctx context.Context, prefix string) (out []pod, err error) {
	var found []runtime.Pod
	if prefix == "" {
		if found, err = s.Runtime.Pods(ctx); err != nil {
			return nil, err
		}
	} else {
		for _, uid := range s.Runtime.Find(prefix) {
			p, err := s.Runtime.Pod(ctx, uid)
			if err != nil && !errors.Is(err, runtime.ErrNotFound) {
				return nil, err
			}
			found = append(found, p)
		}
	}
	for _, p := range found {
		if p.Sandbox.ID == "" { // The sandbox is being created or removed.
			continue
		}
		api, ok := s.Pod(p.Sandbox.Namespace, p.Sandbox.Name)
		if !ok || string(api.UID) != p.Sandbox.PodUID {
			api = &corev1.Pod{}
		}
		out = append(out, pod{p, api})
	}
	return out, nil
}

// sandboxes returns the pods that match a filter, which may be nil.
func (s *server) sandboxes(ctx context.Context, f *criv1.PodSandboxFilter) (out []pod, err error) {
	pods, err := s.pods(ctx, f.GetId())
	for _, p := range pods {
		if strings.HasPrefix(p.Sandbox.ID, f.GetId()) && (f.GetState() == nil || f.State.State == p.state()) && selects(f.GetLabelSelector(), p.labels()) {
			out = append(out, p)
		}
	}
	return out, err
}

// containers returns the containers that match a filter, which may be nil.
func (s *server) containers(ctx context.Context, f *criv1.ContainerFilter) (out []container, err error) {
	pods, err := s.pods(ctx, cmp.Or(f.GetId(), f.GetPodSandboxId()))
	if err != nil {
		return nil, err
	}
	for _, p := range pods {
		if !strings.HasPrefix(p.Sandbox.ID, f.GetPodSandboxId()) {
			continue
		}
		matching, err := s.containersOf(ctx, p, f)
		if err != nil {
			return nil, err
		}
		out = append(out, matching...)
	}
	return out, nil
}

func (s *server) containersOf(ctx context.Context, p pod, f *criv1.ContainerFilter) (out []container, err error) {
	for _, one := range p.Containers {
		c := container{Container: one, pod: p}
		if !strings.HasPrefix(c.ID, f.GetId()) || (f.GetState() != nil && f.State.State != c.state()) || !selects(f.GetLabelSelector(), c.labels()) {
			continue
		}
		if c.spec, err = s.Runtime.Spec(ctx, c.ID); err == nil {
			out = append(out, c)
		} else if !errors.Is(err, runtime.ErrNotFound) {
			return nil, err
		}
	}
	return out, nil
}

// sandbox returns the pod with a sandbox ID, which may be abbreviated.
func (s *server) sandbox(ctx context.Context, id string) (pod, error) {
	return only("sandbox", id, func() ([]pod, error) { return s.sandboxes(ctx, &criv1.PodSandboxFilter{Id: id}) })
}

// container returns the container with an ID, which may be abbreviated.
func (s *server) container(ctx context.Context, id string) (container, error) {
	return only("container", id, func() ([]container, error) { return s.containers(ctx, &criv1.ContainerFilter{Id: id}) })
}

func only[T any](kind, id string, list func() ([]T, error)) (none T, err error) {
	if id == "" {
		return none, status.Errorf(codes.InvalidArgument, "the %s ID is empty", kind)
	}
	found, err := list()
	switch {
	case err != nil:
		return none, err
	case len(found) == 0:
		return none, status.Errorf(codes.NotFound, "%s %q not found", kind, id)
	case len(found) > 1:
		return none, status.Errorf(codes.InvalidArgument, "%s ID %q is ambiguous: give more characters", kind, id)
	}
	return found[0], nil
}

func selects(selector, have map[string]string) bool {
	return labels.ValidatedSetSelector(selector).Matches(labels.Set(have))
}

// verbose encodes details under the key that containerd uses.
func verbose(info map[string]any) (map[string]string, error) {
	text, err := json.Marshal(info)
	return map[string]string{"info": string(text)}, err
}

func nanoseconds(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}
