package edits

import (
	"context"
	"fmt"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/dirimage"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/internal/text/bytesize"
)

// Images finds and uploads the images of a plan.
type Images struct {
	Store  *dirimage.Store
	Report *report.Output
	trees  map[string]*dirimage.Tree
}

// Compare removes the Volumes whose image has the local files already.
func (i *Images) Compare(ctx context.Context, p *Plan) (err error) {
	i.trees = map[string]*dirimage.Tree{}
	for _, v := range p.Volumes {
		d := v.Directory
		if v.New != nil {
			continue
		}
		if i.trees[d.Placeholder] == nil {
			if i.trees[d.Placeholder], err = dirimage.Read(ctx, d.Path, d.MountPoints); err != nil {
				return fmt.Errorf("read %s: %w", v.Name, err)
			}
		}
		if v.volume.Image != nil && i.Store.Records(d.Name, i.trees[d.Placeholder], v.volume.Image.Reference) {
			v.Image = v.volume.Image.Reference
		}
	}
	p.Volumes = slices.DeleteFunc(p.Volumes, func(v *Volume) bool { return v.Image != "" })
	return nil
}

// Upload sets the references of the remaining images.
func (i *Images) Upload(ctx context.Context, p *Plan) (err error) {
	for _, v := range p.Volumes {
		if v.New != nil {
			continue
		}
		tree := i.trees[v.Directory.Placeholder]
		v.Image, err = i.Store.Find(ctx, v.Directory.Name, tree)
		if err == nil && v.Image == "" {
			i.Report.Progress(v.Name, "uploading "+bytesize.Format(tree.Bytes))
			v.Image, err = i.Store.Upload(ctx, v.Directory.Name, v.Name, tree, i.Report.Log())
		}
		if err != nil {
			return fmt.Errorf("upload %s: %w", v.Name, err)
		}
	}
	return nil
}
