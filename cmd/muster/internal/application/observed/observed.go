// Package observed reads an application's state from the server, so that the commands show the same state as the dashboard.
package observed

import (
	"context"
	"time"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/sdk"
)

// timeout keeps a busy server from delaying a list, which is useful without the state.
const timeout = 5 * time.Second

// Unknown is the Status of an application whose state the server has not reported.
const Unknown = "Unknown"

// State is the state of an application.
type State struct {
	// Status is a word such as Ready, Stopped, Crashing or Exited.
	Status string `json:"status"`
	// Ready has the ready services, such as "2/3". It is empty if no service is expected to run.
	Ready string `json:"ready,omitempty"`
	// Unhealthy has the workloads that do not work, at most 200.
	Unhealthy []Workload `json:"unhealthy,omitempty"`
}

// Workload is an unhealthy workload with its status word.
type Workload struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Status    string `json:"status"`
}

// Project returns the state of a Compose project. name is the project's label.
func Project(ctx context.Context, api *sdk.Client, namespace, name string) State {
	return read(ctx, api, &viewv1.WatchProjectRequest{Kind: "compose", Namespace: namespace, Name: name})
}

// Source returns the state of a Git source, with everything that it deploys.
func Source(ctx context.Context, api *sdk.Client, namespace, name string) State {
	return read(ctx, api, &viewv1.WatchProjectRequest{Kind: "git", Namespace: namespace, Name: name})
}

func read(ctx context.Context, api *sdk.Client, request *viewv1.WatchProjectRequest) State {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	stream, err := viewv1.NewViewServiceClient(api.Conn()).WatchProject(ctx, request)
	if err != nil {
		return State{Status: Unknown}
	}
	response, err := stream.Recv()
	if err != nil {
		return State{Status: Unknown}
	}
	return stateOf(response)
}

func stateOf(response *viewv1.WatchProjectResponse) State {
	state := State{Status: response.GetStatus(), Ready: response.GetReady()}
	for _, service := range response.GetServices() {
		if service.GetHealth() < viewv1.Health_HEALTH_DEGRADED || service.GetOneOff() {
			continue
		}
		o := service.GetObject()
		state.Unhealthy = append(state.Unhealthy, Workload{Kind: o.GetKind(), Namespace: o.GetNamespace(), Name: o.GetName(), Status: service.GetStatus()})
	}
	return state
}
