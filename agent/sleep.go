package agent

import (
	"context"
	"net"
	"sync"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/sleep"
	"github.com/musterhq/muster/agent/stream"
	"github.com/musterhq/muster/internal/model/agentexec"
)

// traps returns the constructor of the pods' traps. A simulation has no network namespaces, so it has its own or none.
func (a *Agent) traps() func(netns string, wake func()) pod.Trap {
	if a.cfg.Connect != nil {
		return a.cfg.NewTrap
	}
	return func(netns string, wake func()) pod.Trap { return sleep.New(netns, wake) }
}

// HasSleepingPods reports whether any pod on this node sleeps, or could.
func (a *Agent) HasSleepingPods() bool {
	manager := a.manager.Load()
	return manager != nil && len(manager.MaySleep()) > 0
}

// WakePods wakes all pods and keeps them awake, because nothing wakes a pod while the agent is down. Call it
// while Run is running. It returns when the pods are ready or ctx ends.
func (a *Agent) WakePods(ctx context.Context) {
	if manager := a.manager.Load(); manager != nil {
		var wg sync.WaitGroup
		for _, uid := range manager.MaySleep() {
			wg.Go(func() { manager.Hold(ctx, uid) })
		}
		wg.Wait()
	}
}

// wakingRuntime wakes a pod for exec, attach and port forwarding, and keeps it awake until they end.
type wakingRuntime struct {
	stream.Runtime
	agent *Agent
}

func (r wakingRuntime) hold(ctx context.Context, podUID string) (release func()) {
	if manager := r.agent.manager.Load(); manager != nil {
		return manager.Hold(ctx, podUID)
	}
	return func() {}
}

// Pod implements stream.Runtime. The pod's idle time starts again, so it is still awake for Stream or Attach.
func (r wakingRuntime) Pod(ctx context.Context, podUID string) (runtime.Pod, error) {
	defer r.hold(ctx, podUID)()
	return r.Runtime.Pod(ctx, podUID)
}

// Stream implements runtime.Sessions.
func (r wakingRuntime) Stream(ctx context.Context, podUID, containerID string, command []string, s runtime.Streams) (int, error) {
	defer r.hold(ctx, podUID)()
	return r.Runtime.Stream(ctx, podUID, containerID, command, s)
}

// Perform implements runtime.Sessions.
func (r wakingRuntime) Perform(ctx context.Context, podUID, containerID string, request agentexec.Request, g agentexec.Grant, s runtime.Streams) (int, error) {
	defer r.hold(ctx, podUID)()
	return r.Runtime.Perform(ctx, podUID, containerID, request, g, s)
}

// Attach implements runtime.Sessions.
func (r wakingRuntime) Attach(ctx context.Context, podUID, containerID string, s runtime.Streams) error {
	defer r.hold(ctx, podUID)()
	return r.Runtime.Attach(ctx, podUID, containerID, s)
}

// Dial implements runtime.Sessions.
func (r wakingRuntime) Dial(ctx context.Context, podUID string, port uint16) (net.Conn, error) {
	release := r.hold(ctx, podUID)
	conn, err := r.Runtime.Dial(ctx, podUID, port)
	if tcp, ok := conn.(*net.TCPConn); ok && err == nil {
		return heldConn{tcp, release}, nil
	}
	release()
	return conn, err
}

// heldConn keeps its pod awake until it is closed.
type heldConn struct {
	*net.TCPConn
	release func()
}

// Close implements net.Conn.
func (c heldConn) Close() error {
	c.release()
	return c.TCPConn.Close()
}
