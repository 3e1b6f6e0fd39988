package pod

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/process/wait"
)

// resync periodically removes orphaned pods and wakes all workers, once all pods are known.
func (m *Manager) resync(ctx context.Context) error {
	if !wait.For(ctx, m.synced, wait.Forever) {
		return ctx.Err()
	}
	for delay := time.Duration(0); wait.Sleep(ctx, delay); {
		delay = resyncInterval
		if err := m.findOrphans(ctx); err != nil {
			m.cfg.Logger.Warn("checking for orphaned pods failed", "error", err)
			delay = 2 * time.Second
		}
		m.ResyncStatuses()
	}
	return ctx.Err()
}

func (m *Manager) findOrphans(ctx context.Context) (err error) {
	defer panics.Recover(m.cfg.Logger, "checking for orphaned pods", &err)
	pods, err := m.list(ctx)
	if err != nil {
		return err
	}
	var uids []string
	for _, p := range pods {
		uids = append(uids, p.Sandbox.PodUID)
	}
	uids = slices.Concat(uids, m.cfg.Volumes.Pods(), m.cfg.KubeletPods.List())
	for _, dir := range []string{m.cfg.Dir, m.cfg.Logs.Dir} {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		for _, e := range entries {
			name := e.Name()
			uids = append(uids, name[strings.LastIndexByte(name, '_')+1:])
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, uid := range uids {
		if uid == "" {
			continue // A stray directory such as "copy_" is not a pod, and an empty UID would remove every pod's data.
		}
		if _, ok := m.workers[uid]; !ok {
			if w := m.worker(uid, "unknown"); w != nil {
				m.cfg.Logger.Info("removing an orphaned pod", "uid", uid)
				w.markGone()
			}
		}
	}
	return nil
}
