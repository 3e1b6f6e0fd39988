package upgradestatus

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/membership/upgrading"
	"github.com/musterhq/muster/sdk"
)

const (
	orderKey  = upgrading.OrderAnnotation
	reportKey = upgrading.ReportAnnotation
)

// OrderOf returns the signed order assigned to a node, or "" if it is not the node's turn.
func OrderOf(node *corev1.Node) string { return node.Annotations[orderKey] }

// ReportOf returns a node's report. Its Version is empty if no upgrader has run.
func ReportOf(node *corev1.Node) Report { return decode[Report](node.Annotations[reportKey]) }

// AssignOrder starts a node's turn.
func AssignOrder(ctx context.Context, client *sdk.Client, node *corev1.Node, signed string) error {
	if OrderOf(node) == signed {
		return nil
	}
	// Fail if the Node has changed, because its turn may be over.
	return annotate(ctx, client, node.Name, map[string]any{"resourceVersion": node.ResourceVersion, "annotations": map[string]any{orderKey: signed}})
}

// Withdraw ends a node's turn.
func Withdraw(ctx context.Context, client *sdk.Client, node string) error {
	return annotate(ctx, client, node, map[string]any{"annotations": map[string]any{orderKey: nil}})
}

// PublishReport stores a node's report.
func PublishReport(ctx context.Context, client *sdk.Client, node *corev1.Node, r Report) error {
	if node.Annotations[reportKey] == encode(r) {
		return nil
	}
	return annotate(ctx, client, node.Name, map[string]any{"annotations": map[string]any{reportKey: encode(r)}})
}

func annotate(ctx context.Context, client *sdk.Client, node string, metadata map[string]any) error {
	_, err := sdk.MergePatch[*corev1.Node](ctx, client, "", node, "", map[string]any{"metadata": metadata})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("annotate node %s: %w", node, err)
	}
	return nil
}
