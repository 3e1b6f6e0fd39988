package testcluster

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
)

const gatesNotReady = "ReadinessGatesNotReady"

// simulator writes what the simulated nodes would report about their pods and volumes. Unless it completes a pod, it leaves the
// running pod's status alone, so that a test can make the pod fail or complete.
type simulator struct {
	client       *sdk.Client
	caches       *controller.Caches
	nodes        map[string]string // addresses by name
	podIPs       *addressPool
	completeJobs bool
}

func (*simulator) Name() string      { return kubelet }
func (*simulator) Outputs() []string { return []string{"pods", "pods/status", "persistentvolumes"} }
func (*simulator) Inputs() []controller.Input {
	return []controller.Input{controller.For(controller.Self[*corev1.Pod]), controller.For(controller.Self[*corev1.PersistentVolume])}
}

func (s *simulator) Reconcile(ctx context.Context, r controller.Request) (_ controller.Result, err error) {
	if pod, ok := controller.Cache[*corev1.Pod](s.caches).Get(r.Namespace, r.Name); ok && s.nodes[pod.Spec.NodeName] != "" {
		err = s.syncPod(ctx, pod.DeepCopy())
	}
	if pv, ok := controller.Cache[*corev1.PersistentVolume](s.caches).Get(r.Namespace, r.Name); ok && pv.DeletionTimestamp != nil {
		if i := slices.Index(pv.Finalizers, volumebinding.LocalData); i >= 0 {
			pv = pv.DeepCopy()
			pv.Finalizers = slices.Delete(pv.Finalizers, i, i+1)
			_, err = sdk.Update(ctx, s.client, pv)
		}
	}
	return controller.Result{}, unlessStale(err)
}

// unlessStale drops the error of a write that was based on an outdated object. The cache is about to report the change.
func unlessStale(err error) error {
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return err
}

func (s *simulator) syncPod(ctx context.Context, pod *corev1.Pod) error {
	switch ready := podstate.Condition(pod, corev1.PodReady); {
	case pod.DeletionTimestamp != nil && podstate.Terminal(pod):
		return sdk.Delete[*corev1.Pod](ctx, s.client, pod.Namespace, pod.Name, sdk.DeleteOptions{UID: pod.UID, GracePeriodSeconds: new(int64(0))})
	case pod.DeletionTimestamp != nil:
		terminate(pod, corev1.PodFailed, 143, "Error")
	case pod.Status.Phase == corev1.PodFailed && allRunning(pod):
		terminate(pod, corev1.PodFailed, 1, "Error")
	case pod.Status.Phase == corev1.PodSucceeded && allRunning(pod):
		terminate(pod, corev1.PodSucceeded, 0, "Completed")
	case pod.Status.Phase == corev1.PodRunning && allRunning(pod) && s.completeJobs && runsToCompletion(pod):
		terminate(pod, corev1.PodSucceeded, 0, "Completed")
	case pod.Status.Phase == corev1.PodPending && pod.Status.StartTime == nil:
		status, hostIP := &pod.Status, s.nodes[pod.Spec.NodeName]
		status.StartTime, status.HostIP, status.HostIPs, status.PodIP = new(metav1.Now()), hostIP, []corev1.HostIP{{IP: hostIP}}, hostIP
		if !pod.Spec.HostNetwork {
			status.PodIPs = s.nextIPs()
			status.PodIP = status.PodIPs[0].IP
		}
		setPhase(pod, corev1.PodRunning, corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.Now()}})
	case ready != nil && ready.Reason == gatesNotReady && gatesPass(pod):
		setCondition(pod, corev1.PodReady, true)
	case !dockercompat.RequestsDone(pod): // No container reacts, but `muster compose stop` waits for the acknowledgement.
		setCondition(pod, dockercompat.RequestsHandled, true)
		podstate.Condition(pod, dockercompat.RequestsHandled).Message = dockercompat.RequestsDigest(pod.Annotations)
	default:
		return nil
	}
	_, err := sdk.UpdateStatus(ctx, s.client, pod)
	return err
}

func (s *simulator) nextIPs() (ips []corev1.PodIP) {
	for _, ip := range s.podIPs.next() {
		ips = append(ips, corev1.PodIP{IP: ip.String()})
	}
	return ips
}

// runsToCompletion reports whether a pod belongs to a Job or is a Helm hook. The restart policy alone does not show that,
// because operators also run servers with the policy Never.
func runsToCompletion(pod *corev1.Pod) bool {
	if pod.Spec.RestartPolicy == corev1.RestartPolicyAlways {
		return false
	}
	owner := metav1.GetControllerOf(pod)
	ownedByJob := owner != nil && controller.IsOfKind(owner, schema.GroupKind{Group: "batch", Kind: "Job"})
	return ownedByJob || pod.Annotations["helm.sh/hook"] != ""
}

// allRunning is false if a test has chosen the state of a container.
func allRunning(pod *corev1.Pod) bool {
	return !slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.State.Running == nil })
}

func terminate(pod *corev1.Pod, phase corev1.PodPhase, code int32, reason string) {
	setPhase(pod, phase, corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code, Reason: reason, FinishedAt: metav1.Now()}})
}

// setPhase gives the containers and sidecars a state. The other init containers have completed.
func setPhase(pod *corev1.Pod, phase corev1.PodPhase, state corev1.ContainerState) {
	running := phase == corev1.PodRunning
	statuses := func(containers []corev1.Container, init bool) (list []corev1.ContainerStatus) {
		for _, c := range containers {
			status := corev1.ContainerStatus{Name: c.Name, Image: c.Image, State: state, Ready: running, Started: &running}
			if init && ptr.Deref(c.RestartPolicy, "") != corev1.ContainerRestartPolicyAlways {
				status.State, status.Started = corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: "Completed"}}, new(false)
			}
			list = append(list, status)
		}
		return list
	}
	pod.Status.Phase, pod.Status.ObservedGeneration = phase, pod.Generation
	pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses = statuses(pod.Spec.InitContainers, true), statuses(pod.Spec.Containers, false)
	setCondition(pod, corev1.PodScheduled, true)
	setCondition(pod, corev1.PodInitialized, true)
	setCondition(pod, corev1.PodReadyToStartContainers, running)
	setCondition(pod, corev1.ContainersReady, running)
	setCondition(pod, corev1.PodReady, running && gatesPass(pod))
	if running && !gatesPass(pod) {
		podstate.Condition(pod, corev1.PodReady).Reason = gatesNotReady
	}
}

func gatesPass(pod *corev1.Pod) bool {
	return !slices.ContainsFunc(pod.Spec.ReadinessGates, func(gate corev1.PodReadinessGate) bool {
		c := podstate.Condition(pod, gate.ConditionType)
		return c == nil || c.Status != corev1.ConditionTrue
	})
}

func setCondition(pod *corev1.Pod, kind corev1.PodConditionType, holds bool) {
	now := corev1.PodCondition{Type: kind, Status: corev1.ConditionFalse, LastTransitionTime: metav1.Now()}
	if holds {
		now.Status = corev1.ConditionTrue
	}
	if old := podstate.Condition(pod, kind); old == nil {
		pod.Status.Conditions = append(pod.Status.Conditions, now)
	} else if old.Status != now.Status {
		*old = now
	}
}
