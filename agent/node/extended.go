package node

import (
	"context"
	"log/slog"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// Extended reports whether a name is that of an extended resource, such as nvidia.com/gpu.
func Extended(name corev1.ResourceName) bool {
	s := string(name)
	return strings.Contains(s, "/") && !strings.Contains(s, corev1.ResourceDefaultNamespacePrefix) &&
		!strings.HasPrefix(s, corev1.DefaultResourceRequestsPrefix) &&
		len(validation.IsQualifiedName(corev1.DefaultResourceRequestsPrefix+s)) == 0
}

// ExtendedResources maintains the extended resources in the Node's status. It reports the resources of device
// plugins, and makes the capacity that an administrator adds allocatable.
type ExtendedResources struct {
	Client *sdk.Client
	// Node returns the cached Node, or nil.
	Node func() *corev1.Node
	// Plugins returns the resources of device plugins.
	Plugins func() (capacity, allocatable corev1.ResourceList)
	// Changed signals that the result of Node or Plugins has changed.
	Changed <-chan struct{}
	Logger  *slog.Logger
}

// extendedState is what the last successful update was based on.
type extendedState struct {
	// plugins has the capacities from device plugins, and manual those from administrators.
	plugins, manual corev1.ResourceList
}

// amounts is part of a merge patch, in which nil removes a resource.
type amounts map[corev1.ResourceName]*resource.Quantity

// Run updates the Node until ctx ends.
func (e ExtendedResources) Run(ctx context.Context) error {
	var last extendedState
	backoff := wait.Backoff{Initial: 100 * time.Millisecond, Max: measureInterval}
	for {
		retry := wait.Forever
		if next, err := e.update(ctx, last); err == nil {
			last = next
			backoff.Reset()
		} else if ctx.Err() == nil {
			retry = backoff.Next()
		}
		if !wait.For(ctx, e.Changed, retry) {
			return nil
		}
	}
}

func (e ExtendedResources) update(ctx context.Context, last extendedState) (extendedState, error) {
	n := e.Node()
	if n == nil {
		return last, nil
	}
	pluginCapacity, pluginAllocatable := e.Plugins()
	capacity, allocatable, next := last.changes(&n.Status, pluginCapacity, pluginAllocatable)
	if len(capacity)+len(allocatable) == 0 {
		return next, nil
	}
	patch := map[string]any{"status": map[string]amounts{"capacity": capacity, "allocatable": allocatable}}
	_, err := sdk.MergePatch[*corev1.Node](ctx, e.Client, "", n.Name, "status", patch)
	if err != nil && ctx.Err() == nil {
		e.Logger.Warn("updating the node's extended resources failed", "node", n.Name, "error", err)
	}
	return next, err
}

// changes returns what has to be patched. A resource whose plugin is gone stays in the status with the amount 0,
// because admission does not check a resource that the Node does not list. An allocatable amount that an
// administrator set is kept until the resource's capacity changes.
func (last extendedState) changes(status *corev1.NodeStatus, pluginCapacity, pluginAllocatable corev1.ResourceList) (capacity, allocatable amounts, next extendedState) {
	capacity, allocatable, next = amounts{}, amounts{}, extendedState{plugins: pluginCapacity, manual: corev1.ResourceList{}}
	managed := map[corev1.ResourceName]bool{}
	for _, list := range []corev1.ResourceList{last.plugins, pluginCapacity} {
		for name := range list {
			managed[name] = true
			capacity.set(status.Capacity, name, pluginCapacity[name])
			allocatable.set(status.Allocatable, name, pluginAllocatable[name])
		}
	}
	for name, amount := range status.Capacity {
		if managed[name] || !Extended(name) {
			continue
		}
		next.manual[name] = amount
		_, listed := status.Allocatable[name]
		if before, seen := last.manual[name]; !listed || (seen && !before.Equal(amount)) {
			allocatable.set(status.Allocatable, name, amount)
		}
	}
	for name := range last.manual {
		_, listed := status.Allocatable[name]
		if _, remains := next.manual[name]; listed && !remains && !managed[name] {
			allocatable[name] = nil
		}
	}
	return capacity, allocatable, next
}

// set adds an amount to the patch if it differs from the current one.
func (a amounts) set(current corev1.ResourceList, name corev1.ResourceName, amount resource.Quantity) {
	if old, ok := current[name]; !ok || !old.Equal(amount) {
		a[name] = &amount
	}
}
