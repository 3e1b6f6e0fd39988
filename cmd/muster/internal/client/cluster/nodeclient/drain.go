// Package nodeclient drains and revokes nodes.
package nodeclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
)

// evictionRetryInterval separates attempts to evict pods that a disruption budget protects.
const evictionRetryInterval = time.Second

var daemonSet = appsv1.SchemeGroupVersion.WithKind("DaemonSet").GroupKind()

// Drain cordons a node and evicts its pods, as kubectl drain does. Pods have until limit to terminate. With force, it is
// no error if pods remain.
func Drain(ctx context.Context, client *sdk.Client, node string, out io.Writer, limit time.Duration, force bool) error {
	// A PVC may have been deleted since the confirmation.
	held, err := volumeclient.HeldOn(ctx, client, node)
	if err := errors.Join(err, CheckHeld(held)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err = drain(ctx, client, node, out)
	if _, isStuck := errors.AsType[*stuckError](err); isStuck && force {
		return nil
	}
	return err
}

// Cordon keeps new pods and volumes off a node.
func Cordon(ctx context.Context, client *sdk.Client, node string) error {
	_, err := sdk.MergePatch[*corev1.Node](ctx, client, "", node, "", map[string]any{"spec": map[string]any{"unschedulable": true}})
	if err != nil {
		return fmt.Errorf("cordon node %s: %w", node, err)
	}
	return nil
}

// IsSchedulable reports whether a node accepts pods.
func IsSchedulable(n *corev1.Node) bool { return !n.Spec.Unschedulable && nodestate.Ready(n) }

// DescribeDrain says what happens to a node's pods. hasOtherNode is true if another node accepts pods.
func DescribeDrain(pods []*corev1.Pod, hasOtherNode bool) (out []string) {
	var moving, lost []*corev1.Pod
	for _, pod := range pods {
		if unmanaged(pod) {
			lost = append(lost, pod)
		} else {
			moving = append(moving, pod)
		}
	}
	if len(moving) > 0 {
		text := fmt.Sprintf("Pods that are evicted and recreated on other nodes: %s.", names(moving))
		if !hasOtherNode {
			text += "\nNo other node is schedulable now: they stay Pending until one is."
		}
		out = append(out, text)
	}
	if len(lost) > 0 {
		out = append(out, fmt.Sprintf("Pods that are deleted permanently, because no controller manages them: %s.", names(lost)))
	}
	return out
}

// drain evicts pods until none is left or ctx ends.
func drain(ctx context.Context, client *sdk.Client, node string, out io.Writer) error {
	err := Cordon(ctx, client, node)
	if apierrors.IsNotFound(err) {
		return nil // An earlier run deleted the Node.
	}
	if err != nil {
		return err
	}
	seen := map[string]bool{}
	for {
		pods, err := PodsOn(ctx, client, node)
		if err != nil {
			return err
		}
		here := map[string]bool{}
		for _, pod := range pods {
			here[nameOf(pod)] = true
		}
		for name := range seen {
			if !here[name] {
				delete(seen, name)
				_, _ = fmt.Fprintf(out, "  %s terminated\n", name)
			}
		}
		if len(pods) == 0 {
			return nil
		}
		seen = here
		refused := evict(ctx, client, pods)
		if !wait.Sleep(ctx, evictionRetryInterval) {
			return &stuckError{node: node, pods: pods, refused: refused}
		}
	}
}

// CheckHeld returns an error if removing the node's pods would destroy the data of a deleted PVC.
func CheckHeld(held []volumebinding.Held) error {
	var errs []error
	for _, h := range held {
		if h.Destroys() {
			errs = append(errs, fmt.Errorf("%s. To discard the data, delete the pods with kubectl", h))
		}
	}
	return errors.Join(errs...)
}

// evict evicts all pods that are not terminating, and returns the rejections.
func evict(ctx context.Context, client *sdk.Client, pods []*corev1.Pod) (refused error) {
	for _, pod := range pods {
		if pod.DeletionTimestamp != nil {
			continue
		}
		err := sdk.Evict(ctx, client, pod.Namespace, pod.Name, sdk.DeleteOptions{UID: pod.UID})
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) && ctx.Err() == nil {
			refused = errors.Join(refused, err)
		}
	}
	return refused
}

// PodsOn lists a node's pods, except mirror and DaemonSet pods. Those would be recreated immediately, and
// terminate with the node.
func PodsOn(ctx context.Context, client *sdk.Client, node string) ([]*corev1.Pod, error) {
	page, err := sdk.List[*corev1.Pod](ctx, client, sdk.ListOptions{FieldSelector: "spec.nodeName=" + node})
	if err != nil {
		return nil, fmt.Errorf("list the pods of node %s: %w", node, err)
	}
	return slices.DeleteFunc(page.Items, func(p *corev1.Pod) bool {
		_, mirror := p.Annotations[corev1.MirrorPodAnnotationKey]
		owner := metav1.GetControllerOf(p)
		return mirror || (owner != nil && controller.IsOfKind(owner, daemonSet))
	}), nil
}

func nameOf(pod *corev1.Pod) string { return pod.Namespace + "/" + pod.Name }

func names(pods []*corev1.Pod) string {
	var out []string
	for _, pod := range pods {
		out = append(out, nameOf(pod))
	}
	return strings.Join(out, ", ")
}

// stuckError lists the pods that remain after the timeout.
type stuckError struct {
	node    string
	pods    []*corev1.Pod
	refused error
}

func (e *stuckError) Error() string {
	text := fmt.Sprintf("pods are still on node %s: %s", e.node, names(e.pods))
	if e.refused != nil {
		text += ": " + e.refused.Error()
	}
	return text + fmt.Sprintf("\nRun the command again to continue, with a longer --timeout, or with --force to terminate them; `kubectl uncordon %s` keeps the node in service", e.node)
}

// unmanaged reports whether no controller will recreate the pod after its eviction.
func unmanaged(pod *corev1.Pod) bool { return metav1.GetControllerOf(pod) == nil }
