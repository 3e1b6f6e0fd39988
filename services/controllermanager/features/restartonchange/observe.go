package restartonchange

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
)

// cached returns the workload from the caches, or nil.
func (c *Controller) cached(req controller.Request) (w *workload) {
	kind, name, _ := strings.Cut(req.Name, "/")
	switch kind {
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
		w.setPods(pods)
		w.Hold = cmp.Or(c.holds.Reason(w.pods), w.Hold)
	}
	return w
}

// listPods returns the workload's pods as they were at a resourceVersion, or as they are if it is empty.
func (c *Controller) listPods(ctx context.Context, w *workload, version string) ([]*corev1.Pod, error) {
	opts := sdk.ListOptions{Namespace: w.GetNamespace(), LabelSelector: metav1.FormatLabelSelector(w.selector)}
	if version != "" {
		opts.ResourceVersion = version
		opts.ResourceVersionMatch = metav1.ResourceVersionMatchExact
	}
	listed, err := lookup.ListPods(ctx, c.client, opts, w.pods)
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	return slices.DeleteFunc(listed, func(pod *corev1.Pod) bool {
		ref := metav1.GetControllerOfNoCopy(pod)
		return ref == nil || !slices.Contains(w.owners, ref.UID)
	}), nil
}
