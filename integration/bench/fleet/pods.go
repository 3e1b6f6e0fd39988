package fleet

import (
	"context"
	"hash/crc32"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

// hands is how many pods are handled at once.
const hands = 256

// RunPods pretends that the fleet's nodes run their pods, until ctx ends: what is bound is ready
// at once, what is not to be restarted succeeds then, and what is told to end is gone.
func RunPods(ctx context.Context, client *sdk.Client) error {
	pods := informer.New[*corev1.Pod](client, informer.Options{})
	news := make(chan *corev1.Pod, hands)
	pods.OnChange(func(_, pod *corev1.Pod) {
		if pod == nil || !strings.HasPrefix(pod.Spec.NodeName, namePrefix) || !pending(pod) {
			return
		}
		select {
		case news <- pod:
		case <-ctx.Done():
		}
	})
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return pods.Run(ctx) })
	for range hands {
		group.Go(func() error {
			for {
				select {
				case <-ctx.Done():
					return nil
				case pod := <-news:
					if err := runPod(ctx, client, pod); err != nil && ctx.Err() == nil {
						return err
					}
				}
			}
		})
	}
	return group.Wait()
}

// pending reports whether a pod's node has to act.
func pending(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp != nil || next(pod) != pod.Status.Phase
}

// next is the phase that a pod comes to.
func next(pod *corev1.Pod) corev1.PodPhase {
	if pod.Spec.RestartPolicy == corev1.RestartPolicyNever && (pod.Status.Phase == corev1.PodRunning || pod.Status.Phase == corev1.PodSucceeded) {
		return corev1.PodSucceeded
	}
	return corev1.PodRunning
}

// runPod does what a node would. Another change of the pod brings it here again.
func runPod(ctx context.Context, client *sdk.Client, pod *corev1.Pod) error {
	var err error
	if pod.DeletionTimestamp != nil {
		err = sdk.Delete[*corev1.Pod](ctx, client, pod.Namespace, pod.Name, sdk.DeleteOptions{UID: pod.UID, GracePeriodSeconds: new(int64(0))})
	} else {
		pod = pod.DeepCopy()
		hash := crc32.ChecksumIEEE([]byte(pod.UID))
		pod.Status.PodIP = netip.AddrFrom4([4]byte{10, 244, byte(hash >> 8), byte(hash)}).String()
		pod.Status.PodIPs = []corev1.PodIP{{IP: pod.Status.PodIP}}
		ready := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now()}
		pod.Status.Phase = next(pod)
		if pod.Status.Phase == corev1.PodSucceeded {
			ready.Status = corev1.ConditionFalse
		}
		pod.Status.Conditions = append(slices.DeleteFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == ready.Type }), ready)
		_, err = sdk.UpdateStatus(ctx, client, pod)
	}
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return err
}
