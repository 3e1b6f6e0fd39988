package containerd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	eventsapi "github.com/containerd/containerd/api/events"
	"github.com/containerd/errdefs"
	"github.com/containerd/typeurl/v2"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"github.com/musterhq/muster/agent/runtime"
)

// Find returns the UIDs of the pods that have a sandbox or a container whose ID begins with prefix.
func (r *Runtime) Find(prefix string) []string {
	uids := r.owners.find(prefix)
	for _, uid := range r.state.recorded() {
		if strings.HasPrefix(sandboxID(uid), prefix) {
			uids = append(uids, uid)
		}
	}
	slices.Sort(uids)
	return slices.Compact(uids)
}

// Spec returns a container's OCI spec.
func (r *Runtime) Spec(ctx context.Context, containerID string) (*specs.Spec, error) {
	ctx = r.context(ctx)
	stored, err := r.client.ContainerService().Get(ctx, containerID)
	if errdefs.IsNotFound(err) {
		err = runtime.ErrNotFound
	}
	var spec specs.Spec
	if err == nil {
		err = json.Unmarshal(stored.Spec.GetValue(), &spec)
	}
	if err != nil {
		return nil, fmt.Errorf("read the spec of container %s: %w", containerID, err)
	}
	return &spec, nil
}

// Watch reports each container's creation, start, exit and removal, until ctx ends or containerd stops.
func (r *Runtime) Watch(ctx context.Context, yield func(containerID string, change runtime.Change)) error {
	ctx, cancel := context.WithCancel(r.context(ctx))
	defer cancel()
	envelopes, errs := r.client.Subscribe(ctx, r.topics("/containers/create", "/tasks/start", "/tasks/exit", "/containers/delete")...)
	for {
		select {
		case err := <-errs:
			return fmt.Errorf("watch containerd's events: %w", cmp.Or(err, context.Canceled))
		case e := <-envelopes:
			event, _ := typeurl.UnmarshalAny(e.Event) // The client knows all four types.
			switch event := event.(type) {
			case *eventsapi.ContainerCreate:
				yield(event.ID, runtime.ContainerCreated)
			case *eventsapi.TaskStart:
				yield(event.ContainerID, runtime.ContainerStarted)
			case *eventsapi.TaskExit:
				if event.ID == event.ContainerID { // Otherwise an exec has ended.
					yield(event.ContainerID, runtime.ContainerExited)
				}
			case *eventsapi.ContainerDelete:
				yield(event.ID, runtime.ContainerRemoved)
			}
		}
	}
}
