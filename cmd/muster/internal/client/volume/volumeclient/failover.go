package volumeclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// Failover is Promote for several volumes, with one confirmation. It promotes the groups whose node is not Ready or has
// lost data. If from names a node, it instead promotes all groups on that node. A group that fails does not stop the others.
func (o Operator) Failover(ctx context.Context, pvs []*corev1.PersistentVolume, from string, dryRun bool, confirm func() error) error {
	promotions, err := o.planFailover(ctx, pvs, from)
	if err != nil {
		return err
	}
	var errs []error
	var possible []promotion
	losesWrites := false
	for _, p := range promotions {
		if err := checkStandby(p.pv); err != nil {
			errs = append(errs, err)
			continue
		}
		o.describe(ctx, p)
		possible = append(possible, p)
		losesWrites = losesWrites || p.losesWrites()
	}
	if dryRun {
		return errors.Join(errs...)
	}
	if losesWrites {
		if len(errs) > 0 {
			o.say("Other volumes have no standby, so their pods stay down.")
		}
		if err := confirm(); err != nil {
			return errors.Join(append(errs, err)...)
		}
	}
	for _, p := range possible {
		ask := confirm // A move can reveal a loss that the user has not accepted.
		if p.losesWrites() {
			ask = func() error { return nil }
		}
		err := o.execute(ctx, p, ask)
		errs = append(errs, err)
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(errs...)
}

// planFailover returns one promotion for each group that Failover selects.
func (o Operator) planFailover(ctx context.Context, pvs []*corev1.PersistentVolume, from string) (promotions []promotion, err error) {
	if from != "" {
		from, err = o.hostOf(ctx, from)
		if err != nil {
			return nil, err
		}
	}
	seen := map[string]bool{}
	for _, pv := range pvs {
		host := volumebinding.LocalHost(pv)
		group := host + "/" + cmp.Or(localvolume.PlacementOf(pv).Group, "pv/"+pv.Name)
		if seen[group] {
			continue
		}
		seen[group] = true
		p, err := o.planPromotion(ctx, pv)
		if err != nil {
			return nil, err
		}
		if host == from || (from == "" && p.losesWrites()) {
			promotions = append(promotions, p)
		}
	}
	switch {
	case len(promotions) > 0:
		return promotions, nil
	case from != "":
		return nil, fmt.Errorf("none of the volumes is on node %s: `muster volume list` shows their nodes", from)
	}
	return nil, errors.New("the nodes of all volumes are Ready and have their data: " +
		"if a node has just failed, repeat the command in a moment; to leave a healthy node, add --from NODE")
}
