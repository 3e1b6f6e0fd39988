package gitsource

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// startTimeout is the age at which a pod must have started.
const startTimeout = 2 * time.Minute

type runnerState int

const (
	runnerRunning runnerState = iota
	runnerStarting
	// runnerFailing may end automatically, but runnerAbsent needs the user.
	runnerFailing
	runnerAbsent
)

// inspectRunner returns the state of a source's runner, and an explanation unless the runner runs.
func (c *Client) inspectRunner(ctx context.Context, s *Source) (runnerState, string, error) {
	deployment, err := getOptional[*appsv1.Deployment](ctx, c, s.Namespace, gitstatus.Name(s.Name))
	switch {
	case err != nil:
		return 0, "", err
	case deployment == nil:
		return runnerAbsent, fmt.Sprintf("its Deployment is missing: run `%s` to create it again", s.command("add")), nil
	case ptr.Deref(deployment.Spec.Replicas, 1) == 0:
		return runnerAbsent, fmt.Sprintf("its Deployment has 0 replicas, as after an undo or a restore that lacks a volume's data: "+
			"check that the application's volumes have their data, and then run `%s`", s.command("resume")), nil
	}
	_, err = c.metadataOf(ctx, s.binding()) // A viewer may not read the binding.
	if apierrors.IsNotFound(err) {
		return runnerAbsent, fmt.Sprintf("its %s is missing: run `%s` to create it again", describe(s.binding()), s.command("add")), nil
	}
	pods, err := sdk.List[*corev1.Pod](ctx, c.API, sdk.ListOptions{Namespace: s.Namespace, LabelSelector: s.labels().String()})
	if err != nil {
		return 0, "", err
	}
	active := slices.IndexFunc(pods.Items, podstate.Active)
	if active >= 0 {
		state, problem := s.inspectPod(pods.Items[active])
		return state, problem, nil
	}
	for _, condition := range deployment.Status.Conditions {
		if condition.Type == appsv1.DeploymentReplicaFailure && condition.Status == corev1.ConditionTrue {
			return runnerFailing, "its pod cannot be created: " + condition.Message, nil
		}
	}
	if time.Since(deployment.CreationTimestamp.Time) > startTimeout {
		return runnerFailing, "it has no pod: run `muster status`", nil
	}
	return runnerStarting, "its pod is starting", nil
}

func (s *Source) inspectPod(pod *corev1.Pod) (runnerState, string) {
	failure := podstate.FailureOf(pod)
	explain := fmt.Sprintf("run `muster explain pod -n %s %s`", pod.Namespace, pod.Name)
	isNew := time.Since(pod.CreationTimestamp.Time) < startTimeout
	switch {
	case failure.Cause != "":
		detail := strings.TrimRight(failure.Reason+": "+failure.Message, ":. \n")
		return runnerFailing, detail + "; " + explain
	case !podstate.Ready(pod) && isNew:
		return runnerStarting, "its pod is starting"
	case !podstate.Ready(pod):
		return runnerFailing, "its pod is not ready: " + explain
	case !isNew && time.Since(s.Status.Heartbeat) > gitstatus.StaleAfter:
		return runnerFailing, "its pod does not report: " + s.logAdvice()
	}
	return runnerRunning, ""
}

func (id ID) logAdvice() string {
	return fmt.Sprintf("run `kubectl logs -n %s deployment/%s`", id.Namespace, gitstatus.Name(id.Name))
}
