package agent

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/process/wait"
)

// faultRetry is the delay before a failed update of the Node, or a failed check of the host, is repeated.
const faultRetry = 10 * time.Second

// hostInspector finds out whether the host can run pods.
type hostInspector struct {
	check  func(context.Context) nodefault.Fault // Config.CheckHost
	logger *slog.Logger
	// last is the last result of check.
	last atomic.Pointer[nodefault.Fault]
	// worked is true once check has found no fault, so that pods may be running.
	worked atomic.Bool
}

// inspect runs Config.CheckHost, and remembers the result.
func (h *hostInspector) inspect(ctx context.Context) {
	if h.check == nil {
		return
	}
	found := h.check(ctx)
	if ctx.Err() != nil {
		return
	}
	if found != h.fault() && found.Reason != "" {
		h.logger.Error("the host cannot run ordinary pods", "reason", found.Reason, "error", found.Message)
	}
	if found.Reason == "" {
		h.worked.Store(true)
	}
	h.last.Store(&found)
}

func (h *hostInspector) fault() nodefault.Fault {
	if found := h.last.Load(); found != nil {
		return *found
	}
	return nodefault.Fault{}
}

// blockingFault returns the fault that keeps the node from being Ready. A node that already ran pods stays Ready
// in spite of its host's fault, because those pods would be evicted. The network must be ready.
func (a *Agent) blockingFault() nodefault.Fault {
	if f := a.host.fault(); f.Reason != "" && !a.host.worked.Load() && a.network.IdleAtStart() {
		return f
	}
	return a.network.Health().NotReady
}

// reportFaults keeps the Node's conditions in line with the faults until ctx ends. The network must be ready.
func (a *Agent) reportFaults(ctx context.Context, registrar *node.Registrar) error {
	changed := make(chan struct{}, 1)
	defer a.nodes.OnChange(func(_, new *corev1.Node) {
		if new != nil && new.Name == a.cfg.NodeName {
			wait.Notify(changed)
		}
	})()
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			a.inspectHost(ctx) // A new default runtime changes the Node's runtime handlers.
		case <-a.network.HealthChanged():
		case <-a.monitor.WarningChanged():
		case <-a.disks.Changed():
			a.replicas.DiskChanged()
		case <-retry:
			retry = nil
			a.inspectHost(ctx)
		}
		var err error
		if self, ok := a.nodes.Get("", a.cfg.NodeName); ok {
			want := wantedFaults(self, a.host.fault(), a.network.Health())
			want[nodefault.DiskFailed] = diskFault(a.disks)
			want[nodefault.PodNetworkUnencrypted] = a.network.Unencrypted()
			want[nodefault.DiskLow] = a.monitor.Warning()
			err = registrar.SetFaults(ctx, self, want)
		}
		if err != nil && ctx.Err() == nil {
			a.cfg.Logger.Warn("node status update failed", "error", err)
		}
		if retry == nil && (err != nil || a.host.fault().Reason != "") {
			retry = time.After(faultRetry)
		}
	}
}

// inspectHost skips the inspection on a failed disk, where containerd would hang or report a second cause.
func (a *Agent) inspectHost(ctx context.Context) {
	if len(a.disks.Failures()) > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, faultRetry)
	defer cancel()
	a.host.inspect(ctx)
}

// wantedFaults returns the conditions of a running agent's Node, as if its disks were healthy.
func wantedFaults(self *corev1.Node, host nodefault.Fault, network network.Health) node.Faults {
	want := node.Faults{nodefault.AgentFailed: {}, nodefault.HostProblem: host, nodefault.DiskFailed: {}, nodefault.DiskLow: {}}
	if !network.Known {
		return want
	}
	want[nodefault.PodNetworkProblem] = network.Problem
	// CNI plugins and cloud controllers write NetworkUnavailable too.
	switch present := nodefault.Of(self, corev1.NodeNetworkUnavailable); {
	case network.Unschedulable && (present.Reason == "" || present.IsLocal()):
		want[corev1.NodeNetworkUnavailable] = network.Problem
	case present.IsLocal():
		want[corev1.NodeNetworkUnavailable] = nodefault.Fault{}
	}
	return want
}
