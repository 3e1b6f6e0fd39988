package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

// applyAndPrune implements --prune.
func (f *applyFlags) applyAndPrune(ctx context.Context, cfg apply.Config, manifests []manifest.Manifest) error {
	cfg.Inventory = &inventory.Inventory{Client: cfg.Client, Namespace: cfg.Namespace, Name: f.inventory}
	cfg.Timeout = f.timeout
	if err := apply.Run(ctx, cfg, manifests); err != nil {
		return fmt.Errorf("%w\nnothing was pruned", err)
	}
	options := inventory.Options{Declared: inventory.Declare(manifests, cfg.Namespace), DryRun: cfg.DryRun}
	for _, uid := range f.confirmed {
		options.Confirmed = append(options.Confirmed, types.UID(uid))
	}
	ctx, cancel := f.withTimeout(ctx)
	defer cancel()
	result, err := cfg.Inventory.Prune(ctx, options)
	printPruneResult(cfg, result)
	if err != nil {
		return err
	}
	accepted := slices.Concat(result.Deleted, result.Deferred)
	for _, uid := range options.Confirmed {
		if !slices.ContainsFunc(accepted, func(item inventory.Item) bool { return item.UID == uid }) {
			return fmt.Errorf("--confirm-prune %s deleted nothing: the object is in use, or no held object has this UID", uid)
		}
	}
	return nil
}

func printPruneResult(cfg apply.Config, result inventory.Result) {
	suffix := ""
	if cfg.DryRun {
		suffix = " (dry run)"
	}
	for _, item := range result.Deleted {
		_, _ = fmt.Fprintf(cfg.Out, "%s pruned%s\n", item.Ref, suffix)
	}
	for _, item := range result.Released {
		_, _ = fmt.Fprintf(cfg.Out, "%s kept, and no longer tracked%s\n", item.Ref, suffix)
	}
	for _, item := range result.Deferred {
		_, _ = fmt.Fprintf(cfg.Out, "%s kept for now, because %s\n", item.Ref, item.Detail)
	}
	var uids []string
	for _, item := range result.Held {
		_, _ = fmt.Fprintf(cfg.Out, "%s held (UID %s), because %s\n", item.Ref, item.UID, item.Detail)
		if item.Reason != prune.InUse {
			uids = append(uids, string(item.UID))
		}
	}
	for _, warning := range result.Warnings {
		_, _ = fmt.Fprintf(cfg.Err, "Warning: %s\n", warning)
	}
	if len(result.Held) > 0 {
		_, _ = fmt.Fprintf(cfg.Err, "Warning: the held objects are no longer in the manifests, but were not deleted.\n"+
			"To keep an object, restore its manifest, or annotate the object with %s=disabled.\n", prune.KeepAnnotation)
	}
	if len(uids) > 0 {
		_, _ = fmt.Fprintf(cfg.Err, "To delete the objects and their data, repeat the command with --confirm-prune %s\n", strings.Join(uids, ","))
	}
}
