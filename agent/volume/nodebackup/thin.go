package nodebackup

import (
	"context"
	"slices"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// rememberedTrees is how many trees of a volume may be the next parent: those of several destinations, and of
// backups that failed on the server.
const rememberedTrees = 8

// thinTrees has, by handle, the latest trees that this agent has saved from thin copies. Only their stamps are trusted,
// because a power cut can keep a write and lose its ctime.
type thinTrees map[string][]restic.ID

func (t thinTrees) add(handle string, tree restic.ID) {
	trees := append(t[handle], tree)
	t[handle] = trees[max(0, len(trees)-rememberedTrees):]
}

// uploads sends the content of one backup's volumes to their repositories during a thin capture.
type uploads struct {
	session *remote.Session
	volumes []*volumev1.TransferVolume
	trusted thinTrees
	started map[string]*restic.Upload
}

// round is a snapshot.Uploader.
func (u *uploads) round(ctx context.Context, handle string, pass func(context.Context, filetree.Receiver) error) error {
	if u.started[handle] == nil {
		upload, err := u.start(ctx, handle)
		if err != nil {
			return err
		}
		u.started[handle] = upload
	}
	return u.started[handle].Round(ctx, pass)
}

func (u *uploads) start(ctx context.Context, handle string) (*restic.Upload, error) {
	position := slices.IndexFunc(u.volumes, func(v *volumev1.TransferVolume) bool { return v.GetHandle() == handle })
	v := u.volumes[position]
	repo, err := restic.OpenWithKey(ctx, u.session.Backend(position), v.GetKey())
	if err != nil {
		return nil, err
	}
	parent := restic.ID(v.GetTree())
	if !slices.Contains(u.trusted[handle], parent) {
		parent = restic.ID{}
	}
	return repo.NewUpload(ctx, parent, u.session.Report)
}

func (u *uploads) close() {
	for _, upload := range u.started {
		upload.Close()
	}
}
