package compose

import (
	"context"
	"maps"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/hostnames"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/model/numbering"
)

// keptHostnames returns the hostnames in the record, and those of the deployed services.
func (c *Client) keptHostnames(s watched.Snapshot, r record) hostnames.Kept {
	return hostnames.Kept(r.Hostnames).With(s, c.Project, c.Deployed(s))
}

// keepHostnames records the hostnames of all deployed services, before a pod goes. It also adds them to the manifests,
// because a revision can be older than they are.
func (d *deployment) keepHostnames(ctx context.Context) error {
	kept := d.client.keptHostnames(d.Before, d.remembered)
	d.remembered.Hostnames = kept
	if err := d.control.KeepAllHostnames(ctx, d.View, d.Deployed(d.View.Now()), kept); err != nil {
		return err
	}
	for _, u := range d.Units {
		scheme := kept.SchemeOf(d.Project, u)
		if scheme == nil {
			continue
		}
		for _, key := range numbering.Keys() {
			d.Manifests[watched.KeyOf(u.Workload)].Annotate(key, scheme.Annotations()[key])
		}
	}
	return nil
}

// rememberHostnames precedes a removal. An undo finds the hostnames on the workloads, and `up` finds them in the record.
func (c *Client) rememberHostnames(ctx context.Context, v *watched.View, removed []*unit.Unit) error {
	r, _ := c.record(v.Now()) // A damaged record must not prevent a removal.
	if err := c.control().KeepAllHostnames(ctx, v, removed, r.Hostnames); err != nil {
		return err
	}
	return c.recordHostnames(ctx, v)
}

func (c *Client) recordHostnames(ctx context.Context, v *watched.View) error {
	stored := v.Now().Get(c.RecordKey())
	r, damage := c.record(v.Now())
	kept := c.keptHostnames(v.Now(), r)
	isWritable := damage == nil && (stored == nil || c.Owns(stored))
	if !isWritable || maps.EqualFunc(kept, r.Hostnames, slices.Equal) {
		return nil
	}
	r.Hostnames = kept
	m, err := txn.NewManifest(c.recordManifest(r))
	if err != nil {
		return err
	}
	if err := c.Commit(ctx, []txn.Step{m.Step()}); err != nil {
		return err
	}
	_, err = v.On(c.RecordKey()).Within(ctx, verdict.TransientTimeout, func(s watched.Snapshot) bool { return s.Get(c.RecordKey()) != stored })
	return err
}
