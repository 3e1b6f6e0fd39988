package inventory

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/sdk"
)

// listedByPeers returns the objects of Options.Peers. An object's annotation names only the inventory that applied it last.
func (p *plan) listedByPeers(ctx context.Context) (Set, error) {
	listed := Set{}
	if p.Peers == nil {
		return listed, nil
	}
	names, err := p.Peers(ctx)
	if err != nil || len(names) == 0 {
		return listed, err
	}
	options := sdk.ListOptions{Namespace: p.Namespace, LabelSelector: inventorymeta.FormatLabel + "=" + format}
	page, err := sdk.List[*corev1.ConfigMap](ctx, p.Client, options)
	if err != nil {
		return nil, fmt.Errorf("list the other inventories: %w", err)
	}
	for _, stored := range page.Items {
		isStored := func(name string) bool { return Inventory{Name: name}.ConfigMap().Name == stored.Name }
		if !slices.ContainsFunc(names, isStored) {
			continue
		}
		r, err := decode(stored)
		if err != nil {
			return nil, err
		}
		for ref := range r.objects {
			listed.Insert(ref)
		}
	}
	return listed, nil
}
