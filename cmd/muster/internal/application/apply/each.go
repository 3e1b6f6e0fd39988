package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/sdk"
)

// objectTimeout limits one object of Each. It exceeds the longest timeout of a webhook.
const objectTimeout = 45 * time.Second

// Outcome is the result of one attempt to apply an object.
type Outcome struct {
	// Changed is true if the object was created or updated.
	Changed bool
	// Warnings are the warnings about the object.
	Warnings []string
	// Err names the object and its source position.
	Err error
}

// Each tries each object once, in dependency order, and returns the outcomes in the order of manifests. The
// caller decides what to retry. Each uses only Client, Namespace, Manager and Options of cfg.
func Each(ctx context.Context, cfg Config, manifests []manifest.Manifest) ([]Outcome, error) {
	served, err := cfg.kinds(ctx)
	if err != nil {
		return nil, err
	}
	cfg.aggregatedAPIs = cfg.aggregatedIn(ctx, manifests, served)
	cfg.Out = io.Discard
	cfg.Err = io.Discard
	outcomes, newKinds := make([]Outcome, len(manifests)), false
	for _, i := range manifest.Order(manifests) {
		m := manifests[i]
		if newKinds && !isCRD(m) {
			if now, err := cfg.kinds(ctx); err == nil {
				served, newKinds = now, false
			}
		}
		var warnings []string
		cfg.Warnings = &warnings
		changed, err := cfg.applyOnce(ctx, m, served)
		outcomes[i] = Outcome{Changed: changed, Warnings: warnings, Err: err}
		newKinds = newKinds || isCRD(m)
	}
	return outcomes, nil
}

func (cfg Config) applyOnce(ctx context.Context, m manifest.Manifest, served []sdk.Kind) (changed bool, err error) {
	kept, skipped := withoutUnusedHooks([]manifest.Manifest{m})
	cfg.warn(skipped)
	if len(kept) == 0 {
		return false, nil
	}
	if m.Name == "" { // A hook with a generated name would be created again by every attempt.
		return false, fmt.Errorf("%s: %s %s* has no name: replace generateName with name", m.From, m.Kind, m.Prefix)
	}
	p := cfg.plan(kept, served, nil)
	if len(p.rejected) > 0 {
		return false, errors.Join(p.rejected...)
	}
	ctx, cancel := context.WithTimeout(ctx, objectTimeout)
	defer cancel()
	r := &retryLoop{Config: cfg}
	if err = cfg.inspectExisting(ctx, &p); err == nil {
		err = p.blocked[0]
	}
	if err == nil {
		err = r.apply(ctx, p.manifests[0], p.batch([]int{0}))
	}
	if err != nil {
		return false, fmt.Errorf("%s (%s): %w%s", inNamespace(p.manifests[0]), m.From, err, hint(err))
	}
	return r.written[0].Fresh, nil
}
