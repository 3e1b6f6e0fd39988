package namespace

import (
	"context"
	"errors"
	"fmt"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

// aggregated describes a namespace's remaining objects in aggregated APIs.
type aggregated struct {
	left         []Remaining
	failures     []error
	undiscovered []string // APIs that are not available
}

// clearAggregated deletes a namespace's objects in aggregated APIs.
func (c *Controller) clearAggregated(ctx context.Context, namespace string) (aggregated, error) {
	var out aggregated
	got, err := apiv1.NewObjectServiceClient(c.client.Conn()).ClearNamespace(ctx, &apiv1.ClearNamespaceRequest{Namespace: namespace})
	if err != nil {
		return out, fmt.Errorf("delete aggregated API objects in namespace %s: %w", namespace, err)
	}
	for _, r := range got.GetRemains() {
		out.left = append(out.left, Remaining{Resource: r.GetResource(), Count: r.GetCount(), Finalizers: r.GetFinalizers()})
	}
	for _, text := range got.GetFailures() {
		out.failures = append(out.failures, errors.New(text))
	}
	out.undiscovered = got.GetUndiscovered()
	return out, nil
}
