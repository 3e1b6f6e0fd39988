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
	return r.inventories(ctx, gitstatus.Label+"="+r.Name, func(gitstatus.Target) bool { return true })
}

// otherInventories returns the inventories that the namespace's other sources deploy. Those sources would not notice
// that one of their objects was pruned.
func (r *Repository) otherInventories(ctx context.Context) ([]string, error) {
	selector := fmt.Sprintf("%s,%[1]s!=%s", gitstatus.Label, r.Name)
	return r.inventories(ctx, selector, func(t gitstatus.Target) bool { return t.State != gitstatus.Vanished })
}

func (r *Repository) inventories(ctx context.Context, selector string, matches func(gitstatus.Target) bool) ([]string, error) {
	page, err := sdk.List[*corev1.ConfigMap](ctx, r.Client, sdk.ListOptions{Namespace: r.Namespace, LabelSelector: selector})
	if err != nil {
		return nil, fmt.Errorf("list the sources: %w", err)
	}
	var names []string
	for _, configMap := range page.Items {
		for _, t := range gitstatus.Of(configMap).Targets {
			if t.Inventory != "" && matches(t) {
				names = append(names, t.Inventory)
			}
		}
	}
	return names, nil
}
