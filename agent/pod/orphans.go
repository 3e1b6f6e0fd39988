package pod

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/runtime"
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
	m.removeOrphanedSandboxes(pods)
	uids := slices.Concat(m.cfg.Volumes.Pods(), m.cfg.KubeletPods.List())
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
		m.removeIfOrphaned(uid)
	}
	return nil
}

// removeOrphanedSandboxes also names the orphans, so that their successors wait for them.
func (m *Manager) removeOrphanedSandboxes(pods []runtime.Pod) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range pods {
		m.removeIfOrphaned(p.Sandbox.PodUID)
		if w := m.workers[p.Sandbox.PodUID]; w != nil {
			w.mu.Lock()
			w.orphan = types.NamespacedName{Namespace: p.Sandbox.Namespace, Name: p.Sandbox.Name}
			w.mu.Unlock()
		}
	}
	select {
	case <-m.orphansKnown:
	default:
		close(m.orphansKnown)
	}
}

// removeIfOrphaned starts the removal of a pod that has no worker. The lock is held.
func (m *Manager) removeIfOrphaned(uid string) {
	if uid == "" {
		return // A stray directory such as "copy_" is not a pod, and an empty UID would remove every pod's data.
	}
	if _, ok := m.workers[uid]; ok {
		return
	}
	if w := m.worker(uid, "unknown"); w != nil {
		m.cfg.Logger.Info("removing an orphaned pod", "uid", uid)
		w.markGone()
	}
}
