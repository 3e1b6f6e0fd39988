package pod

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/logs"
	"github.com/musterhq/muster/internal/process/panics"
)

// resync periodically removes orphaned pods and wakes all workers, once all pods are known.
func (m *Manager) resync(ctx context.Context) error {
	select {
	case <-m.synced:
	case <-ctx.Done():
		return ctx.Err()
	}
	for wait := time.Duration(0); ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(wait):
		}
		wait = resyncInterval
		if err := m.findOrphans(ctx); err != nil {
			m.cfg.Logger.Warn("checking for orphaned pods failed", "error", err)
			wait = 2 * time.Second
		}
		m.wakeAll()
	}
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

// logPod identifies the pod's logs by its sandbox, which also works for an orphan.
func (w *worker) logPod() logs.Pod {
	return logs.Pod{Namespace: w.state.Sandbox.Namespace, Name: w.state.Sandbox.Name, UID: w.UID}
}

// logPodOf identifies the pod's logs by its metadata, which is safe outside the worker's goroutine.
func logPodOf(pod *corev1.Pod) logs.Pod {
	return logs.Pod{Namespace: pod.Namespace, Name: pod.Name, UID: string(pod.UID)}
}
