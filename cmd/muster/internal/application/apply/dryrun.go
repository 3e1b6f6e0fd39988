package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply/redeploy"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/sdk"
)

// dryRun validates objects as if they were applied one at a time: each sees the earlier ones, and rejected
// objects are skipped. Objects that do not fit in one dry run go in later ones, which repeat the earlier
// namespaces, CRDs and other dependencies.
func (cfg Config) dryRun(ctx context.Context, p plan) error {
	if err := cfg.waitUntilUnblocked(ctx, &p); err != nil {
		return err
	}
	failed, left := p.rejected, manifest.Order(p.manifests)
	left = slices.DeleteFunc(left, func(i int) bool { return errors.Is(p.blocked[i], redeploy.ErrJobRunning) })
	all := len(p.manifests) + len(p.rejected)
	var needed []int // accepted objects that others depend on
	warned := map[string]bool{}
	for len(left) > 0 {
		some := p.fit(slices.Concat(needed, left))
		b := p.batch(some)
		done, err := b.dryRun(ctx, cfg.Client)
		if err == nil {
			cfg.warn(slices.DeleteFunc(done.Warnings, func(text string) bool { return warned[text] }))
			for _, text := range done.Warnings {
				warned[text] = true
			}
			before := len(needed)
			for at, i := range some[before:] {
				cfg.printChange(p.manifests[i], done.Changes[b.last[before+at]])
				if p.manifests[i].Foundation() && len(needed) < sdk.MaxOperations/4 {
					needed = append(needed, i)
				}
			}
			left = left[len(some)-before:]
			continue
		}
		at, named := sdk.RefusedOperation(err)
		if ctx.Err() != nil || (!named && len(some) > 1) {
			return errors.Join(append(failed, err)...)
		}
		rejected := b.of[at]
		m := p.manifests[rejected]
		mayPassLater := p.blocked[rejected] != nil || isTransient(err)
		if !cfg.Preflight || !mayPassLater {
			failed = append(failed, fmt.Errorf("%s (%s): %s%s", inNamespace(m), m.From, sdk.Reason(err), hint(err)))
		}
		it := func(i int) bool { return i == rejected }
		needed, left = slices.DeleteFunc(needed, it), slices.DeleteFunc(left, it)
	}
	if len(failed) > 0 {
		return fmt.Errorf("%d of %d objects would not be applied:\n%w", len(failed), all, errors.Join(failed...))
	}
	return nil
}
