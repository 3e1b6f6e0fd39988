package metricshistory

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"github.com/prometheus/prometheus/model/labels"
	"golang.org/x/sys/unix"
)

// filesystem is a mount whose space is recorded.
type filesystem struct {
	path         string
	major, minor int
	labels       labels.Labels
}

// sampleFilesystems records the filesystems that the node depends on: those of /, the data directory and the
// images. Other mounts are many, and an unresponsive NFS share would block the sampler.
func (s *Sampler) sampleFilesystems(ctx context.Context) error {
	var errs []error
	if len(s.filesystems) == 0 {
		errs = append(errs, s.addFilesystem("/"), s.addFilesystem(s.cfg.DataDir))
	}
	if !s.foundImages {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		// The Node's conditions report a runtime that does not respond.
		if disk, err := s.cfg.ImageDisk(ctx); err == nil {
			s.foundImages = true
			errs = append(errs, s.addFilesystem(disk.Path))
		}
	}
	for _, f := range s.filesystems {
		var fs unix.Statfs_t
		if err := unix.Statfs(f.path, &fs); err != nil {
			errs = append(errs, fmt.Errorf("measure %s: %w", f.path, err))
			continue
		}
		block := float64(fs.Bsize)
		s.add(f.labels, "node_filesystem_size_bytes", float64(fs.Blocks)*block)
		s.add(f.labels, "node_filesystem_free_bytes", float64(fs.Bfree)*block)
		s.add(f.labels, "node_filesystem_avail_bytes", float64(fs.Bavail)*block)
		s.add(f.labels, "node_filesystem_files", float64(fs.Files))
		s.add(f.labels, "node_filesystem_files_free", float64(fs.Ffree))
	}
	return errors.Join(errs...)
}

// addFilesystem adds the mount that holds a path, unless its filesystem is already recorded.
func (s *Sampler) addFilesystem(path string) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	var holder *mountinfo.Info
	_, err = mountinfo.GetMounts(func(m *mountinfo.Info) (skip, stop bool) {
		holds := m.Mountpoint == "/" || strings.HasPrefix(path+"/", m.Mountpoint+"/")
		if holds && (holder == nil || len(m.Mountpoint) >= len(holder.Mountpoint)) {
			holder = m
		}
		return true, false
	})
	if err != nil || holder == nil {
		return err
	}
	if !slices.ContainsFunc(s.filesystems, func(f filesystem) bool { return f.major == holder.Major && f.minor == holder.Minor }) {
		l := with(s.nodeLabels(), "device", holder.Source, "fstype", holder.FSType, "mountpoint", holder.Mountpoint)
		s.filesystems = append(s.filesystems, filesystem{path, holder.Major, holder.Minor, l})
	}
	return nil
}
