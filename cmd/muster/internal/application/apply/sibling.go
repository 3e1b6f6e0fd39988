package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/sdk"
)

// checkSiblings rejects a workload whose predecessor is in one of the Siblings. Only that inventory may prune it.
func (cfg Config) checkSiblings(ctx context.Context, manifests []manifest.Manifest) error {
	if cfg.Siblings == nil {
		return nil
	}
	namespaces := sets.New[string]()
	for _, m := range manifests {
		if !prune.IsWorkload(m.GroupKind()) {
			continue
		}
		next, _ := prune.Decode(m.JSON) // The server reports an invalid manifest.
		if prune.MayContend(next) {
			namespaces.Insert(cmp.Or(m.Namespace, cfg.Namespace))
		}
	}
	for _, namespace := range sets.List(namespaces) {
		obsolete, err := cfg.obsoleteInSiblings(ctx, namespace)
		if err != nil {
			return err
		}
		if _, err := cfg.findPredecessors(ctx, inventory.Result{Held: obsolete}, manifests); err != nil {
			return err
		}
	}
	return nil
}

// obsoleteInSiblings returns the workloads of a namespace that belong to the Siblings, but are in no manifests.
func (cfg Config) obsoleteInSiblings(ctx context.Context, namespace string) ([]inventory.Item, error) {
	byInventory := map[string][]inventory.Item{}
	workloads := map[string]sdk.Object{"Deployment": &appsv1.Deployment{}, "StatefulSet": &appsv1.StatefulSet{}, "DaemonSet": &appsv1.DaemonSet{}}
	for kind, workload := range workloads {
		page, err := sdk.MetadataOf(cfg.Client, sdk.TypeName(workload)).List(ctx, sdk.ListOptions{Namespace: namespace})
		if err != nil {
			return nil, fmt.Errorf("list the workloads of namespace %s: %w", namespace, err)
		}
		for _, o := range page.Items {
			ref := inventory.Ref{Group: appsv1.GroupName, Kind: kind, Namespace: namespace, Name: o.Name}
			name, isTracked := strings.CutPrefix(o.Annotations[inventorymeta.Annotation], cfg.Inventory.Namespace+"/")
			if isTracked && name != cfg.Inventory.Name && !cfg.Elsewhere.Has(ref) {
				item := inventory.Item{Ref: ref, Reason: prune.Requested, Detail: "it was deployed from another directory"}
				byInventory[name] = append(byInventory[name], item)
			}
		}
	}
	if len(byInventory) == 0 {
		return nil, nil
	}
	siblings, err := cfg.Siblings(ctx)
	var obsolete []inventory.Item
	for _, name := range slices.Sorted(slices.Values(siblings)) {
		obsolete = append(obsolete, byInventory[name]...)
	}
	return obsolete, err
}
