package containerd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/containerd/containerd/v2/plugins"

	"github.com/musterhq/muster/internal/process/badflag"
)

// checkTimeout bounds CheckSnapshotter and CheckVersion.
const checkTimeout = 10 * time.Second

// snapshotters returns the names of the snapshotters that containerd has loaded, and why each other one failed.
func (s *imageStore) snapshotters(ctx context.Context) (usable []string, failed map[string]string, err error) {
	list, err := s.client.IntrospectionService().Plugins(ctx, "type=="+plugins.SnapshotPlugin.String())
	if err != nil {
		return nil, nil, fmt.Errorf("list containerd's snapshotters: %w", err)
	}
	failed = map[string]string{}
	for _, p := range list.Plugins {
		if p.InitErr != nil {
			failed[p.ID] = p.InitErr.Message
		} else {
			usable = append(usable, p.ID)
		}
	}
	slices.Sort(usable)
	return usable, failed, nil
}

// CheckSnapshotter returns an error if containerd cannot use the configured snapshotter. It returns nil while
// containerd is not responding, which Version reports.
func (s *imageStore) CheckSnapshotter(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(s.context(ctx), checkTimeout)
	defer cancel()
	usable, failed, err := s.snapshotters(ctx)
	if err != nil || slices.Contains(usable, s.cfg.Snapshotter) {
		return nil
	}
	reason, ok := failed[s.cfg.Snapshotter]
	if !ok {
		reason = "containerd has no such plugin"
	}
	return badflag.Errorf("snapshotter", "snapshotter %q is unavailable (%s): set --snapshotter to one of [%s], or configure the snapshotter in containerd",
		s.cfg.Snapshotter, reason, strings.Join(usable, ", "))
}
