package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

var errUnhandled = errors.New("the node does not respond: check with `kubectl get nodes` that it is ready and upgraded")

// request has the agents act on the services' containers without replacing the pods, and waits for the result. If the
// user's role forbids that, the caller must replace the pods.
func (c *Controller) request(ctx context.Context, v *watched.View, pods []*corev1.Pod, services []workload.Service, r dockercompat.Request) error {
	pods = slices.DeleteFunc(slices.Clone(pods), func(pod *corev1.Pod) bool { return !podstate.Active(pod) })
	if len(pods) == 0 || len(services) == 0 {
		return nil
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, pod := range pods {
		group.Go(func() error {
			sent, err := c.SendRequest(ctx, pod.Name, services, r)
			if err != nil {
				return txn.Ignore(err, apierrors.IsNotFound)
			}
			return c.awaitRequest(ctx, v, sent, services[0], r)
		})
	}
	return group.Wait()
}

// SendRequest returns the pod with the request.
func (c *Controller) SendRequest(ctx context.Context, name string, services []workload.Service, r dockercompat.Request) (*corev1.Pod, error) {
	for {
		pod, err := sdk.Get[*corev1.Pod](ctx, c.API, c.Namespace, name)
		if err != nil {
			return nil, err
		}
		pod.Annotations = map[string]string{dockercompat.ContainerRequests: pod.Annotations[dockercompat.ContainerRequests]}
		for _, svc := range services {
			pod.Annotations[dockercompat.ContainerRequests] = dockercompat.WithRequest(pod.Annotations, svc.Container, r)
		}
		patch := fmt.Appendf(nil, `{"metadata":{"resourceVersion":%q,"annotations":%s}}`, pod.ResourceVersion, txn.JSON(pod.Annotations))
		_, err = c.API.Transact(ctx, txn.PatchOp(pod, patch))
		if !apierrors.IsConflict(err) {
			return pod, err
		}
	}
}

func (c *Controller) awaitRequest(ctx context.Context, v *watched.View, sent *corev1.Pod, svc workload.Service, r dockercompat.Request) error {
	idIn := func(pod *corev1.Pod) int64 { return dockercompat.Requests(pod.Annotations)[svc.Container].ID }
	deadline := time.Now().Add(verdict.StopLimit(sent) + time.Duration(ptr.Deref(r.TimeoutSeconds, 0))*time.Second)
	return v.On(watched.KeyOf(sent)).Until(ctx, func(s watched.Snapshot) (bool, error) {
		pod, exists := s.Get(watched.KeyOf(sent)).(*corev1.Pod)
		switch {
		case !exists || !podstate.Active(pod) || pod.Spec.NodeName == "":
			return true, nil
		case podstate.MarkedLost(pod) || time.Now().After(deadline):
			return false, fmt.Errorf("pod %s on node %s: %w", pod.Name, pod.Spec.NodeName, errUnhandled)
		}
		return idIn(pod) >= idIn(sent) && dockercompat.RequestsDone(pod), nil
	})
}

// stopInPlace stops a unit's running containers before their pods are deleted, if the cluster can. A deletion could only
// shorten the grace period, and would first wait for the Services to withdraw the pods.
func (c *Controller) stopInPlace(ctx context.Context, v *watched.View, u *unit.Unit, grace *int64) error {
	pods := slices.DeleteFunc(workload.Pods(v.Now(), u.Workload), func(pod *corev1.Pod) bool {
		runs := slices.ContainsFunc(u.Services, func(svc workload.Service) bool { return workload.Status(pod, svc.Container).State.Running != nil })
		return !runs || !unit.Reachable(pod)
	})
	err := c.request(ctx, v, pods, u.Services, dockercompat.Request{Action: dockercompat.Stop, TimeoutSeconds: grace})
	if apierrors.IsForbidden(err) || errors.Is(err, errUnhandled) {
		return nil
	}
	return err
}

// UpdateFiles waits until the running containers of a unit's services among names have the present files of their Secrets.
// A request to start does nothing else to a running container.
func (c *Controller) UpdateFiles(ctx context.Context, v *watched.View, u *unit.Unit, names []string) error {
	targets, _ := u.Divide(names)
	for _, svc := range targets {
		pods := slices.DeleteFunc(workload.Pods(v.Now(), u.Workload), func(pod *corev1.Pod) bool {
			return workload.Status(pod, svc.Container).State.Running == nil || !unit.Reachable(pod)
		})
		if err := c.request(ctx, v, pods, []workload.Service{svc}, dockercompat.Request{Action: dockercompat.Start}); err != nil {
			return err
		}
	}
	return nil
}

// shorten limits the grace period of the terminating pods among pods, unless grace is nil.
func (c *Controller) shorten(ctx context.Context, pods []*corev1.Pod, grace *int64) error {
	if grace == nil {
		return nil
	}
	seconds := max(*grace, 1) // 0 would not wait for the containers.
	for _, pod := range pods {
		if ptr.Deref(pod.DeletionGracePeriodSeconds, 0) <= seconds {
			continue
		}
		err := sdk.Delete[*corev1.Pod](ctx, c.API, c.Namespace, pod.Name, sdk.DeleteOptions{GracePeriodSeconds: &seconds})
		if txn.Ignore(err, apierrors.IsNotFound) != nil {
			return err
		}
	}
	return nil
}
