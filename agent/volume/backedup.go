package volume

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/poddata"
)

// BackedUp guards the host paths of this node in which a backup has found data. The Node's poddata.AnnotationExpected
// lists them. The zero value guards nothing.
type BackedUp struct {
	// Node returns this node's Node, possibly from a cache if cached is set.
	Node func(ctx context.Context, cached bool) (*corev1.Node, error)
	// Store replaces the list, unless the Node has changed since it was read.
	Store func(ctx context.Context, node *corev1.Node, all []poddata.Expected) error
}

// Check returns an error if one of the mounts uses a directory that has lost its data.
func (b BackedUp) Check(ctx context.Context, mounts ...poddata.Location) error {
	hasHostPath := slices.ContainsFunc(mounts, func(l poddata.Location) bool { return l.Kind == poddata.HostPath })
	if b.Node == nil || !hasHostPath {
		return nil
	}
	node, err := b.Node(ctx, true)
	if err != nil {
		return fmt.Errorf("check the host paths: %w", err)
	}
	for _, e := range poddata.ExpectedBy(node) {
		if !slices.ContainsFunc(mounts, e.UsedBy) {
			continue
		}
		if err := checkIntact(e, node.Name); err != nil {
			return err
		}
	}
	return nil
}

// Admit returns an error if a backup of a directory would displace the backups of its lost data. If the directory has data,
// Admit guards it from now on.
func (b BackedUp) Admit(ctx context.Context, path string) error {
	if b.Node == nil {
		return nil
	}
	for {
		if err := b.admit(ctx, path); !apierrors.IsConflict(err) {
			return err
		}
	}
}

func (b BackedUp) admit(ctx context.Context, path string) error {
	node, err := b.Node(ctx, false) // An administrator may just have accepted the path.
	if err != nil {
		return fmt.Errorf("check the host path %s: %w", path, err)
	}
	all := poddata.ExpectedBy(node)
	at := slices.IndexFunc(all, func(e poddata.Expected) bool { return e.Path == path })
	found := poddata.Expected{Path: path, Directory: directoryID(path)}
	_, hasData, err := InspectHostPath(path)
	switch {
	case err != nil:
		return err
	case !hasData && at >= 0:
		return checkIntact(all[at], node.Name)
	case !hasData, at >= 0 && all[at].Directory == found.Directory:
		return nil
	case at >= 0:
		all[at] = found
	default:
		all = append(all, found)
	}
	if err := b.Store(ctx, node, all); err != nil {
		return fmt.Errorf("record that the host path %s has data: %w", path, err)
	}
	return nil
}

// checkIntact accepts a directory that its application has emptied, as a queue does.
func checkIntact(e poddata.Expected, node string) error {
	exists, hasData, err := InspectHostPath(e.Path)
	same := exists && directoryID(e.Path) == e.Directory
	if err != nil || hasData || same {
		return err
	}
	state := "is missing"
	if exists {
		state = "is new and empty"
	}
	lost := finding.Finding{Code: finding.HostPathLost, Args: finding.Args{Key: e.Path}}
	return lost.Errorf("the host path %[1]s %[2]s on node %[3]s, but its backups have data: mount its disk, or run `muster restore %[1]s`. "+
		"To continue without the data, run `muster backup host-path accept %[1]s`", e.Path, state, node)
}

// directoryID returns a directory's birth time, or "" if that is unknown. A new directory often gets the inode number of a
// deleted directory.
func directoryID(path string) string {
	var stat unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &stat); err != nil || stat.Mask&unix.STATX_BTIME == 0 {
		return ""
	}
	return fmt.Sprintf("%d.%09d", stat.Btime.Sec, stat.Btime.Nsec)
}
