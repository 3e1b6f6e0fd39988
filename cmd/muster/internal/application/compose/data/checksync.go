package data

import (
	"context"
	"errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
)

// CheckSync returns what would stop Sync, and copies nothing.
func (p *Planner) CheckSync(ctx context.Context, volumes []translate.Volume) error {
	s := p.syncer()
	var errs []error
	for _, v := range volumes {
		if claim := update.ClaimIn(p.Before, v.Claim); p.follows(v) && update.HasData(claim) {
			_, err := p.planChanges(ctx, s, p.newFill(v), claim)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
