package restore

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
)

// savedPath is a host path in one backup.
type savedPath struct {
	file string
	// data is the record of the included directory, with the size of the requested part.
	data backup.Volume
	// subdirectory is the requested part, or "" for the whole directory.
	subdirectory string
}

// RestoreHostPath implements RestoreService.
func (s *Service) RestoreHostPath(r *volumev1.RestoreHostPathRequest, stream grpc.ServerStreamingServer[volumev1.RestoreHostPathResponse]) (err error) {
	done := s.auditCall(stream.Context(), volumev1.RestoreService_RestoreHostPath_FullMethodName, map[string]string{
		"path":    r.GetPath(),
		"node":    r.GetNode(),
		"to":      r.GetTargetPath(),
		"to-node": r.GetTargetNode(),
		"from":    r.GetBackup(),
	})
	defer func() { done(err) }()
	send := func(step *report) error { return stream.Send(&volumev1.RestoreHostPathResponse{Step: step}) }
	return s.restoreHostPath(stream.Context(), r, send)
}

func (s *Service) restoreHostPath(ctx context.Context, r *volumev1.RestoreHostPathRequest, send func(*report) error) error {
	path, err := hostpaths.Clean(r.GetPath())
	target, targetErr := hostpaths.Clean(cmp.Or(r.GetTargetPath(), r.GetPath()))
	if err := cmp.Or(err, targetErr); err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	saved, err := s.findHostPath(ctx, r, path)
	if err != nil {
		return err
	}
	name := cmp.Or(r.GetTargetNode(), saved.data.Node)
	node := stored.Get[corev1.Node](s.replica.Store().View(), "nodes", "", name)
	switch {
	case node == nil:
		return status.Errorf(codes.FailedPrecondition, "node %.253s does not exist: restore to another node", name)
	case !handlesHostPaths(node):
		return status.Errorf(codes.FailedPrecondition, "node %s does not run a current Muster agent: upgrade it, or restore to another node", name)
	}
	if err := send(&report{Subject: saved.file, State: selected, Taken: timestamppb.New(saved.data.Taken)}); err != nil {
		return err
	}
	return s.sendHostPath(ctx, saved, node, target, send)
}

func (s *Service) sendHostPath(ctx context.Context, saved savedPath, node *corev1.Node, target string, send func(*report) error) error {
	data := saved.data
	title := hostpaths.Title(node.Name, target)
	progress := func(state volumev1.RestoreNamespaceResponse_State, bytes int64) error {
		return send(&report{Subject: title, State: state, Taken: timestamppb.New(data.Taken), Bytes: bytes, TotalBytes: data.Size})
	}
	destinations, unread := s.destinations(data.Location)
	err := withSnapshot(ctx, destinations, data, func(repository *restic.Repository, id restic.ID) error {
		volume := remote.Volume{
			Handle:       data.Handle,
			HostPath:     target,
			Repository:   repository,
			Snapshot:     id,
			Subdirectory: saved.subdirectory,
		}
		// If the caller is gone, ctx ends.
		return s.config.Nodes.Restore(ctx, node, volume, data.Size, func(p restic.Progress) { _ = progress(restoring, p.Bytes) })
	})
	switch {
	case err == nil:
		return progress(restored, data.Size)
	case errors.Is(err, remote.ErrHasData):
		return status.Errorf(codes.FailedPrecondition, "%s has files, and a restore overwrites nothing: "+
			"stop its pods and rename it, or restore to another path", title)
	case s.config.Failed != nil:
		s.config.Failed(ctx, data, err)
	}
	return status.Errorf(codes.FailedPrecondition, "%s: %s", title, oneLine(errors.Join(err, unread)))
}

// findHostPath returns the newest backup in which a host path has files. An emptied directory is what most restores repair.
func (s *Service) findHostPath(ctx context.Context, r *volumev1.RestoreHostPathRequest, path string) (found savedPath, err error) {
	select {
	case s.reading <- struct{}{}:
		defer func() { <-s.reading }()
	case <-ctx.Done():
		return found, status.FromContextError(ctx.Err()).Err()
	}
	files, err := s.backups(ctx, &volumev1.RestoreNamespaceRequest{Backup: r.GetBackup(), Keys: r.GetKeys()}, patientList)
	if err != nil {
		return found, err
	}
	backup.SortByRevision(files)
	advice := "`muster backup host-path list` shows the paths that backups include"
	for _, file := range files {
		view, summary, err := backup.Load(file)
		if errors.As(err, new(*backup.KeyError)) {
			advice = "for the backups of another cluster, set --key-file"
			continue
		}
		if err != nil {
			return found, status.Errorf(codes.FailedPrecondition, "%v; choose another backup", err)
		}
		data, err := selectHostPath(backup.Volumes(view, summary.Server), cmp.Or(r.GetNode(), found.data.Node), path)
		if err != nil {
			return found, err
		}
		saved, err := s.partOf(ctx, file.Name, data, path)
		switch {
		case errors.Is(err, restic.ErrNoPath):
		case err != nil:
			return found, status.Errorf(codes.FailedPrecondition, "%s: %s; choose another backup", file.Name, oneLine(err))
		case saved.data.Size > 0:
			return saved, nil
		case found.file == "":
			found = saved
		}
	}
	if found.file == "" {
		return found, status.Errorf(codes.NotFound, "no backup has the host path %s: %s", path, advice)
	}
	return found, nil
}

// partOf returns what the record of an included directory has of a path in that directory.
func (s *Service) partOf(ctx context.Context, file string, data backup.Volume, path string) (savedPath, error) {
	saved := savedPath{file: file, data: data}
	if data.Snapshot == "" {
		return saved, restic.ErrNoPath
	}
	if path == data.HostPath {
		return saved, nil
	}
	saved.subdirectory = strings.TrimPrefix(path, data.HostPath+"/")
	destinations, unread := s.destinations(data.Location)
	err := withSnapshot(ctx, destinations, data, func(repository *restic.Repository, id restic.ID) (err error) {
		saved.data.Size, err = repository.SubtreeSize(ctx, id, saved.subdirectory)
		return err
	})
	if err != nil {
		return saved, errors.Join(err, unread)
	}
	return saved, nil
}

// selectHostPath returns the newest record that contains a path, which is zero if there is none. An empty node selects
// any single node.
func selectHostPath(records map[string]backup.Volume, node, path string) (selected backup.Volume, err error) {
	for _, v := range records {
		otherNode := node != "" && v.Node != node
		if v.HostPath == "" || !poddata.Within(path, v.HostPath) || otherNode {
			continue
		}
		if selected.Node != "" && selected.Node != v.Node {
			return selected, status.Errorf(codes.FailedPrecondition, "the backup has %s of several nodes, such as %s and %s: "+
				"write NODE:PATH, or use --node with `muster backup host-path restore`",
				path, selected.Node, v.Node)
		}
		if !v.Taken.Before(selected.Taken) {
			selected = v
		}
	}
	return selected, nil
}
