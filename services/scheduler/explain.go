package scheduler

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/message/conditiontext"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/podexplanation"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	schedulerv1 "github.com/musterhq/muster/proto/muster/scheduler/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/review"
	"github.com/musterhq/muster/services/scheduler/core"
)

// Explain reports for each node why the pod can or cannot run there. Standby instances also respond, since
// they watch the same objects.
func (s *Scheduler) Explain(ctx context.Context, r *schedulerv1.ExplainRequest) (*schedulerv1.ExplainResponse, error) {
	// The guard admits only administrators, servers and users.
	user, _ := access.UserFrom(ctx)
	if user.Role() != accessv1.Role_ROLE_USER {
		return s.explainPod(ctx, r)
	}
	return podexplanation.ForUser(r, s.authorizer(ctx, user), func() (*schedulerv1.ExplainResponse, error) { return s.explainPod(ctx, r) })
}

// authorizer checks a user's permissions with SubjectAccessReviews.
func (s *Scheduler) authorizer(ctx context.Context, user access.User) podexplanation.Authorize {
	return func(verb, resource, namespace, name string) error {
		decided, err := review.New(s.client).Access(ctx, &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
			User: user.Name, Groups: append(slices.Clip(user.Groups), access.Authenticated),
			ResourceAttributes: &authorizationv1.ResourceAttributes{Verb: verb, Resource: resource, Namespace: namespace, Name: name},
		}})
		if err != nil {
			return status.Errorf(codes.Unavailable, "check permissions: %v", err)
		}
		if !decided.Status.Allowed {
			return status.Errorf(codes.PermissionDenied, "user %q cannot %s %s in the namespace %q", user.Name, verb, resource, namespace)
		}
		return nil
	}
}

func (s *Scheduler) explainPod(ctx context.Context, r *schedulerv1.ExplainRequest) (*schedulerv1.ExplainResponse, error) {
	if err := s.waitSynced(ctx); err != nil {
		return nil, status.FromContextError(err).Err()
	}
	pod, err := s.pod(ctx, r.GetNamespace(), r.GetName())
	if err != nil {
		return nil, err
	}
	verdicts, res := s.explain(pod)
	resp := &schedulerv1.ExplainResponse{NodeName: pod.Spec.NodeName, Leading: s.Leading(), Message: s.summary(pod, res)}
	if node := cmp.Or(pod.Spec.NodeName, pod.Status.NominatedNodeName); node != "" && !started(pod) {
		resp.WaitsFor = s.cache.Waits(pod, node)
	}
	if needsScheduling(pod) {
		if on := pod.Status.NominatedNodeName; on != "" && res.Node == nil && len(resp.WaitsFor) == 0 {
			resp.Advice = append(resp.Advice, "wait for the preempted pods to terminate on "+on+", the pod's nominated node")
		}
		resp.Advice = append(resp.Advice, res.Advice...)
	}
	for _, v := range verdicts {
		resp.Nodes = append(resp.Nodes, &schedulerv1.NodeVerdict{
			Node: v.Node, Feasible: v.Feasible, Reasons: v.Reasons, Score: v.Score, Scores: v.Scores})
	}
	return resp, nil
}

// pod returns the cached pod, or reads it from the API server if it is terminated or very new.
func (s *Scheduler) pod(ctx context.Context, namespace, name string) (*corev1.Pod, error) {
	if pod, ok := s.pods.Get(namespace, name); ok {
		return pod, nil
	}
	pod, err := sdk.Get[*corev1.Pod](ctx, s.client, namespace, name)
	switch {
	case apierrors.IsNotFound(err):
		return nil, status.Errorf(codes.NotFound, "pods %q not found", name)
	case err != nil:
		return nil, status.Errorf(codes.Unavailable, "explain: %v", err)
	}
	return pod, nil
}

func (s *Scheduler) summary(pod *corev1.Pod, res core.Result) string {
	switch {
	case pod.Spec.NodeName != "":
		return "Successfully assigned " + pod.Namespace + "/" + pod.Name + " to " + pod.Spec.NodeName
	case podstate.Terminal(pod):
		return strings.TrimSpace("The pod has terminated, so it needs no node. " + pod.Status.Message)
	case len(pod.Spec.SchedulingGates) > 0:
		return gates(pod)
	case pod.Spec.SchedulerName != "" && pod.Spec.SchedulerName != name:
		return "The pod specifies another scheduler: " + pod.Spec.SchedulerName
	case s.cache.Assumed(pod.UID) && pod.Status.NominatedNodeName != "":
		return "The pod will be assigned to " + pod.Status.NominatedNodeName + " when its volumes and devices are ready"
	case res.Node != nil:
		for _, c := range pod.Status.Conditions {
			if why, ok := conditiontext.ParseRejectedBinding(c.Message); ok && c.Type == corev1.PodScheduled {
				return "The pod fits on " + res.Node.Name + ", but the API server rejected the last attempt to assign it: " + why
			}
		}
		return "The pod is about to be assigned to " + res.Node.Name
	}
	return res.Message()
}

// started reports whether a pod is past the point at which it waits for volumes and devices.
func started(pod *corev1.Pod) bool {
	return podstate.Terminal(pod) || slices.ContainsFunc(podstate.Containers(pod), func(c corev1.ContainerStatus) bool {
		w := c.State.Waiting
		return w == nil || (w.Reason != "ContainerCreating" && w.Reason != "PodInitializing")
	})
}
