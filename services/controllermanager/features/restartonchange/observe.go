package restartonchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/phases"
)

// cached returns the workload from the caches, or nil.
func (c *Controller) cached(req controller.Request) (w *workload) {
	switch kind, name, _ := strings.Cut(req.Name, "/"); kind {
	case kindDeployment:
		if d, ok := c.deployments.Get(req.Namespace, name); ok {
			w = ofDeployment(d, c.replicaSets.Of(d.UID))
		}
	case kindDaemonSet:
		if set, ok := c.daemonSets.Get(req.Namespace, name); ok {
			w = ofDaemonSet(set)
		}
	case kindStatefulSet:
		if set, ok := c.statefulSets.Get(req.Namespace, name); ok {
			w = ofStatefulSet(set)
		}
	}
	if w != nil {
		var pods []*corev1.Pod
		for _, owner := range w.owners {
			pods = append(pods, c.pods.Of(owner)...)
		}
		c.complete(w, pods)
	}
	return w
}

// fresh reads the workload from the API server, because a cache may still show pods that were just deleted. It
// reads the workload after its pods, so that it notices a rollout that began meanwhile.
func (c *Controller) fresh(ctx context.Context, cached *workload) (*workload, error) {
	pods, err := c.listPods(ctx, cached, "")
	if err != nil {
		return nil, err
	}
	var w *workload
	switch namespace, name := cached.GetNamespace(), cached.GetName(); cached.kind {
	case kindDeployment:
		sets, listErr := sdk.List[*appsv1.ReplicaSet](ctx, c.client, listOptions(cached))
		d, getErr := sdk.Get[*appsv1.Deployment](ctx, c.client, namespace, name)
		if err = errors.Join(listErr, getErr); err == nil {
			w = ofDeployment(d, sets.Items)
		}
	case kindDaemonSet:
		var set *appsv1.DaemonSet
		if set, err = sdk.Get[*appsv1.DaemonSet](ctx, c.client, namespace, name); err == nil {
			w = ofDaemonSet(set)
		}
	default:
		var set *appsv1.StatefulSet
		if set, err = sdk.Get[*appsv1.StatefulSet](ctx, c.client, namespace, name); err == nil {
			w = ofStatefulSet(set)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", cached.kind, err)
	}
	c.complete(w, pods)
	return w, nil
}

// complete gives the workload its pods and disruption budgets, and holds the restart if it could cost the data of a deleted PVC.
func (c *Controller) complete(w *workload, pods []*corev1.Pod) {
	w.setPods(pods)
	tolerated := phases.Tolerated(c.budgets.In(w.GetNamespace()), w.template.Labels, w.desired)
	w.unavailable = min(w.unavailable, max(tolerated, 1-w.surge))
	w.hold = cmp.Or(c.holds.Reason(w.pods), w.hold)
}

// listPods returns the workload's pods as they were at a resourceVersion, or as they are if it is empty.
func (c *Controller) listPods(ctx context.Context, w *workload, version string) ([]*corev1.Pod, error) {
	opts := listOptions(w)
	if version != "" {
		opts.ResourceVersion, opts.ResourceVersionMatch = version, metav1.ResourceVersionMatchExact
	}
	page, err := sdk.List[*corev1.Pod](ctx, c.client, opts)
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	return slices.DeleteFunc(page.Items, func(pod *corev1.Pod) bool {
		ref := metav1.GetControllerOfNoCopy(pod)
		return ref == nil || !slices.Contains(w.owners, ref.UID)
	}), nil
}

func listOptions(w *workload) sdk.ListOptions {
	return sdk.ListOptions{Namespace: w.GetNamespace(), LabelSelector: metav1.FormatLabelSelector(w.selector)}
}
