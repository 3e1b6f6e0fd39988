package sdk

import (
	"context"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"google.golang.org/protobuf/types/known/anypb"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

// GetScale returns the scale subresource of an object of type T, such as a Deployment or a ReplicaSet.
func GetScale[T AnyObject](ctx context.Context, c *Client, namespace, name string) (*autoscalingv1.Scale, error) {
	return GetSubresource[T, *autoscalingv1.Scale](ctx, c, namespace, name, "scale")
}

// UpdateScale sets the desired replicas of the object of type T that has scale's name and namespace. If
// scale has a resourceVersion, the update is conditional on it.
func UpdateScale[T AnyObject](ctx context.Context, c *Client, scale *autoscalingv1.Scale, opts ...WriteOption) (*autoscalingv1.Scale, error) {
	return UpdateSubresource[T](ctx, c, "scale", scale, opts...)
}

// GetScaleOf is like [GetScale] for a type that is known only at run time. typ is a Kind.Type.
func GetScaleOf(ctx context.Context, c *Client, typ, namespace, name string) (*autoscalingv1.Scale, error) {
	return get[*autoscalingv1.Scale](ctx, c, &apiv1.GetRequest{Key: &apiv1.ObjectKey{Type: typ, Namespace: namespace, Name: name}, Subresource: "scale"})
}

// UpdateScaleOf is like [UpdateScale] for a type that is known only at run time. typ is a Kind.Type.
func UpdateScaleOf(ctx context.Context, c *Client, typ string, scale *autoscalingv1.Scale, opts ...WriteOption) (*autoscalingv1.Scale, error) {
	return updateSubresource(ctx, c, typ, "scale", scale, opts)
}

// Bind binds a pod to a node. It fails with 409 Conflict if the pod is already bound, is terminating, or
// has a different UID.
func Bind(ctx context.Context, c *Client, pod *corev1.Pod, node string) error {
	op := BindOp(pod, node)
	_, err := c.perform(ctx, op)
	return wrap(err, op.verb, op.typ, op.namespace, op.name)
}

// Evict evicts a pod. It fails with 429 TooManyRequests if a PodDisruptionBudget does not currently allow
// the eviction.
func Evict(ctx context.Context, c *Client, namespace, name string, how DeleteOptions, opts ...WriteOption) error {
	eviction := &policyv1.Eviction{Namespace: namespace, Name: name,
		DeleteOptions: &metav1.DeleteOptions{GracePeriodSeconds: how.GracePeriodSeconds}}
	if how.UID != "" || how.ResourceVersion != "" {
		eviction.DeleteOptions.Preconditions = &metav1.Preconditions{}
	}
	if how.UID != "" {
		eviction.DeleteOptions.Preconditions.UID = &how.UID
	}
	if how.ResourceVersion != "" {
		eviction.DeleteOptions.Preconditions.ResourceVersion = &how.ResourceVersion
	}
	if how.Propagation != "" {
		eviction.DeleteOptions.PropagationPolicy = &how.Propagation
	}
	if how.DryRun {
		opts = append(opts, DryRun())
	}
	op := createSubOp[*corev1.Pod](namespace, name, "eviction", eviction, opts)
	_, err := c.perform(ctx, op)
	return wrap(err, op.verb, op.typ, op.namespace, op.name)
}

// GetSubresource returns a subresource, of type S, of an object of type T. The read is linearizable.
func GetSubresource[T, S AnyObject](ctx context.Context, c *Client, namespace, name, subresource string) (S, error) {
	return get[S](ctx, c, &apiv1.GetRequest{Key: key[T](namespace, name), Subresource: subresource})
}

// CreateSubresource posts body to a subresource of an object of type T, and returns the response. For
// subresources whose response has a different type than body, use [Bind] and [Evict].
func CreateSubresource[T, S AnyObject](ctx context.Context, c *Client, namespace, name, subresource string, body S, opts ...WriteOption) (S, error) {
	return perform[S](ctx, c, createSubOp[T](namespace, name, subresource, body, opts))
}

// UpdateSubresource updates a subresource of the object of type T that has body's name and namespace.
func UpdateSubresource[T, S AnyObject](ctx context.Context, c *Client, subresource string, body S, opts ...WriteOption) (S, error) {
	return updateSubresource(ctx, c, TypeNameOf[T](), subresource, body, opts)
}

func updateSubresource[S AnyObject](ctx context.Context, c *Client, typ, subresource string, body S, opts []WriteOption) (S, error) {
	op := operation("update "+subresource+" of", body, opts, func(a *anypb.Any, w writeOptions) *apiv1.Operation {
		return &apiv1.Operation{Request: &apiv1.Operation_Update{Update: &apiv1.UpdateRequest{
			Object: a, Key: &apiv1.ObjectKey{Type: typ, Namespace: body.GetNamespace(), Name: body.GetName()},
			Subresource: subresource, DryRun: w.dryRun, FieldManager: w.manager,
		}}}
	})
	op.typ = typ
	return perform[S](ctx, c, op)
}
