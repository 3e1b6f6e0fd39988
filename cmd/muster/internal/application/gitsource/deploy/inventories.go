package deploy

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/sdk"
)

// ownInventories returns the inventories of the source's targets, including vanished targets.
func (r *Repository) ownInventories(ctx context.Context) ([]string, error) {
	return r.namesInTargets(ctx, gitstatus.Label+"="+r.Name, func(t gitstatus.Target) (string, bool) { return t.Inventory, true })
}

// otherInventories returns the inventories that the namespace's other sources deploy. Those sources would not notice
// that one of their objects was pruned.
func (r *Repository) otherInventories(ctx context.Context) ([]string, error) {
	selector := fmt.Sprintf("%s,%[1]s!=%s", gitstatus.Label, r.Name)
	return r.namesInTargets(ctx, selector, func(t gitstatus.Target) (string, bool) { return t.Inventory, t.State != gitstatus.Vanished })
}

// projectsIn returns the Compose projects of a namespace that the source, or another source of its namespace, deploys.
func (r *Repository) projectsIn(ctx context.Context, namespace string) ([]string, error) {
	return r.namesInTargets(ctx, gitstatus.Label, func(t gitstatus.Target) (string, bool) {
		return t.Project, t.Namespace == namespace && t.State != gitstatus.Vanished
	})
}

// namesInTargets returns the names that nameOf accepts among the targets of the selected sources.
func (r *Repository) namesInTargets(ctx context.Context, selector string, nameOf func(gitstatus.Target) (string, bool)) ([]string, error) {
	page, err := sdk.List[*corev1.ConfigMap](ctx, r.Client, sdk.ListOptions{Namespace: r.Namespace, LabelSelector: selector})
	if err != nil {
		return nil, fmt.Errorf("list the sources: %w", err)
	}
	var names []string
	for _, configMap := range page.Items {
		for _, t := range gitstatus.Of(configMap).Targets {
			if name, matches := nameOf(t); name != "" && matches {
				names = append(names, name)
			}
		}
	}
	return names, nil
}
