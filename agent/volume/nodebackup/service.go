// Package nodebackup copies local volumes and host paths to and from restic repositories at a server's request.
package nodebackup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// Config configures a Service.
type Config struct {
	Local directory.Driver
	Host  Host
	// Capture is snapshot.Manager.CaptureWith.
	Capture func(ctx context.Context, handles []string, options snapshot.Options) ([]snapshot.Tree, func(), error)
	// Resume is space.Keeper's method.
	Resume func(ctx context.Context, handle string, size int64, fill func(ctx context.Context, dir string) error) error
	// Intact, if set, returns a driver.ErrLost for a volume whose directory exists, but is not its data.
	Intact func(handle string) error
	// InUse reports whether a pod may be using a volume.
	InUse func(handle string) bool
	// Replacing, if set, is called before a volume gets the data of a backup. An error ends the restore.
	Replacing func(handle string) error
	Logger    *slog.Logger
}

// Service implements NodeBackupService.
type Service struct {
	volumev1.UnimplementedNodeBackupServiceServer
	cfg Config
	// backups and restores each admit one transfer, which bounds the agent's memory. A restore, for which pods wait,
	// does not queue behind a backup.
	backups, restores chan struct{}
	// restored is notified at the end of each restore.
	restored chan struct{}
	// partialHostDirs has the directories that restores of host paths may have left. The slot of restores guards it.
	partialHostDirs map[string]bool
	// thinTrees is guarded by the slot of backups.
	thinTrees thinTrees
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{
		cfg: cfg, backups: make(chan struct{}, 1), restores: make(chan struct{}, 1),
		restored: make(chan struct{}, 1), partialHostDirs: map[string]bool{}, thinTrees: thinTrees{},
	}
}

// Transfer implements NodeBackupService.
func (s *Service) Transfer(stream volumev1.NodeBackupService_TransferServer) error {
	return remote.Run(stream, func(ctx context.Context, session *remote.Session, request *volumev1.TransferRequest) (err error) {
		volumes, slot := request.GetBackup().GetVolumes(), s.backups
		if request.GetRestore() != nil {
			volumes, slot = []*volumev1.TransferVolume{request.GetRestore().GetVolume()}, s.restores
		}
		for _, v := range volumes {
			if directory.CheckHandle(v.GetHandle()) != nil || len(v.GetTree()) != len(restic.ID{}) {
				return status.Errorf(codes.InvalidArgument, "volume %q has an invalid handle or tree", v.GetHandle())
			}
		}
		select {
		case slot <- struct{}{}:
			defer func() { <-slot }()
		case <-ctx.Done():
			return statusOf(context.Cause(ctx))
		}
		if request.GetRestore() == nil {
			return statusOf(s.backUp(ctx, session, request.GetBackup()))
		}
		defer wait.Notify(s.restored)
		if request.GetRestore().GetVolume().GetHostPath() != "" {
			return statusOf(s.cfg.Host.restore(ctx, session, request.GetRestore(), s.partialHostDirs))
		}
		return statusOf(s.restore(ctx, session, request.GetRestore()))
	})
}

// HasData implements NodeBackupService.
func (s *Service) HasData(_ context.Context, request *volumev1.HasDataRequest) (*volumev1.HasDataResponse, error) {
	if path := request.GetHostPath(); path != "" {
		exists, has, err := volume.InspectHostPath(path)
		return &volumev1.HasDataResponse{Exists: exists, HasData: has}, statusOf(err)
	}
	if err := directory.CheckHandle(request.GetHandle()); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	has, err := s.cfg.Local.HasData(request.GetHandle())
	if has && err == nil {
		err = s.settle(request.GetHandle())
	}
	return &volumev1.HasDataResponse{HasData: has}, statusOf(err)
}

// settle makes existing data durable before it is reported. A restore may have been killed between its rename and
// its sync.
func (s *Service) settle(handle string) error { return directory.Sync(s.cfg.Local.Path(handle)) }

func statusOf(err error) error {
	code := codes.Unknown
	switch {
	case err == nil:
		return nil
	case errors.Is(err, directory.ErrHasData):
		code = codes.AlreadyExists
	case errors.Is(err, restic.ErrDamaged):
		code = codes.DataLoss
	}
	return remote.Status(code, err)
}

func (s *Service) lost(handle string) bool {
	return s.cfg.Intact != nil && errors.Is(s.cfg.Intact(handle), driver.ErrLost)
}

func (s *Service) backUp(ctx context.Context, session *remote.Session, request *volumev1.TransferBackup) error {
	volumes := request.GetVolumes()
	// A volume without a directory is not stored as empty: the node may have lost the data, and an empty snapshot
	// would displace the good snapshots.
	hostDirs, err := s.cfg.Host.sources(ctx, volumes)
	if err != nil {
		return err
	}
	var handles []string
	for _, v := range volumes {
		if v.GetHostPath() != "" {
			handles = append(handles, v.GetHandle())
		} else if _, err := os.Lstat(s.cfg.Local.Path(v.GetHandle())); !errors.Is(err, fs.ErrNotExist) && !s.lost(v.GetHandle()) {
			handles = append(handles, v.GetHandle())
		}
	}
	captured := map[string]snapshot.Tree{}
	if len(handles) > 0 || request.GetBarrier() != "" { // The other nodes wait for this one.
		trees, release, err := s.capture(ctx, session, request, handles, hostDirs)
		if err != nil {
			return err
		}
		defer release()
		for _, tree := range trees {
			captured[tree.Handle] = tree
		}
	}
	for position, v := range volumes {
		tree := captured[v.GetHandle()]
		finish := session.Finish
		if tree.Unpaused {
			finish = session.FinishUnpaused
		}
		if err := finish(s.save(ctx, session, position, v, tree)); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) capture(
	ctx context.Context, session *remote.Session, request *volumev1.TransferBackup, handles []string, hostDirs map[string]snapshot.HostDir,
) (trees []snapshot.Tree, release func(), err error) {
	options := snapshot.Options{HostDirs: hostDirs, Barrier: request.GetBarrier(), SkipPause: request.GetSkipPause()}
	if request.GetAllowThin() {
		u := &uploads{session: session, volumes: request.GetVolumes(), trusted: s.thinTrees, started: map[string]*restic.Upload{}}
		defer u.close()
		options.Upload = u.round
	}
	return s.cfg.Capture(ctx, handles, options)
}

func (s *Service) save(ctx context.Context, session *remote.Session, position int, v *volumev1.TransferVolume, tree snapshot.Tree) (restic.ID, error) {
	if tree.Dir == "" {
		return restic.ID{}, remote.ErrNoData
	}
	repo, err := restic.OpenWithKey(ctx, session.Backend(position), v.GetKey())
	if err != nil {
		return restic.ID{}, err
	}
	id, err := repo.SaveThinTree(ctx, tree.Dir, tree.Describe, restic.ID(v.GetTree()), session.Report)
	if err != nil {
		return restic.ID{}, cmp.Or(tree.Evicted(), err)
	}
	if err := tree.Verify(ctx); err != nil {
		return restic.ID{}, err
	}
	if tree.Describe != nil {
		s.thinTrees.add(v.GetHandle(), id)
	}
	return id, nil
}

func (s *Service) restore(ctx context.Context, session *remote.Session, request *volumev1.TransferRestore) error {
	v := request.GetVolume()
	tree := restic.ID(v.GetTree())
	// Resume replaces an empty directory, which must not be mounted.
	unused := func() error {
		if s.cfg.InUse(v.GetHandle()) {
			return errors.New("the volume is empty, but a pod may be using it: stop the pod")
		}
		return nil
	}
	err := s.cfg.Resume(ctx, v.GetHandle(), request.GetSize(), func(ctx context.Context, dir string) error {
		if err := unused(); err != nil {
			return err
		}
		if s.cfg.Replacing != nil {
			if err := s.cfg.Replacing(v.GetHandle()); err != nil {
				return err
			}
		}
		repo, err := restic.OpenWithKey(ctx, session.Backend(0), v.GetKey())
		if err != nil {
			return err
		}
		if err := repo.RestoreTree(ctx, tree, dir, session.Report); err != nil {
			return err
		}
		return unused()
	})
	if errors.Is(err, directory.ErrHasData) {
		return cmp.Or(s.settle(v.GetHandle()), err)
	}
	if err != nil {
		return err
	}
	return session.Finish(tree, nil)
}
