package snapshot

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/linux/safedir"
)

// shadow is the copy of a volume that Capture hands out. It is kept, so that the next capture copies only changes.
type shadow struct {
	*target
	// mirroring guards the target against Unchanged.
	mirroring sync.Mutex

	// The other fields are guarded by Manager.mu.
	held bool
	used time.Time
	// emptied is true once the files are deleted. The shadow then serves only Unchanged, which does not read them.
	emptied bool
	// size is how many bytes the shadow keeps from volumes.
	size int64
}

// hold returns the shadow of a new target's volume, or a temporary one if that is in use.
func (m *Manager) hold(t *target) *shadow {
	fresh, handle := &shadow{target: t, held: true}, t.Handle
	m.mu.Lock()
	defer m.mu.Unlock()
	switch kept := m.shadows[handle]; {
	case fresh.subvolume:
	case kept == nil || kept.emptied || (!kept.held && missing(kept.Dir)):
		m.shadows[handle] = fresh
	case !kept.held && kept.source == t.source:
		kept.held = true
		return kept
	}
	return fresh
}

func missing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// letGo ends the use of shadows. With drop, their content is invalid or not worth its space.
func (m *Manager) letGo(ctx context.Context, shadows []*shadow, drop bool) {
	for _, s := range shadows {
		m.mu.Lock()
		if drop && m.shadows[s.Handle] == s {
			delete(m.shadows, s.Handle)
		}
		s.held, s.used = false, time.Now()
		kept := m.shadows[s.Handle] == s
		m.mu.Unlock()
		if !kept {
			m.discard(s.Dir)
		}
	}
	if slices.ContainsFunc(shadows, func(s *shadow) bool { return s.subvolume }) {
		m.cfg.Space.Reclaim()
	}
	// Delete these first, so that one large volume does not cost the others their shadows.
	if m.hasIdleShadow() && !m.cfg.Space.MayCache(context.WithoutCancel(ctx)) {
		m.emptyShadows(func(s *shadow) bool { return slices.Contains(shadows, s) })
	}
	m.Changed()
}

func (m *Manager) measure(shadows []*shadow) {
	for _, s := range shadows {
		size := m.cost(s)
		m.mu.Lock()
		s.size = size
		m.mu.Unlock()
	}
}

// cost returns how many bytes deleting a shadow would leave to volumes.
func (m *Manager) cost(s *shadow) int64 {
	if s.subvolume || (m.Method() != Copy && m.hasSnapshot(s.Handle)) {
		return 0 // It is not kept, or the volume would still share its blocks.
	}
	size, _ := safedir.Usage(s.Dir)
	return size.Bytes
}

func (m *Manager) hasSnapshot(volume string) bool {
	entries, _ := os.ReadDir(m.path(""))
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		r, _ := m.read(e.Name())
		return r.Volume == volume
	})
}

// emptyShadows deletes the files of the selected shadows that are not in use.
func (m *Manager) emptyShadows(selected func(*shadow) bool) {
	// A caller that finds nothing to delete must still see the space that another caller is freeing.
	m.emptying.Lock()
	defer m.emptying.Unlock()
	var dirs []string
	m.mu.Lock()
	for _, s := range m.shadows {
		if !s.held && !s.emptied && selected(s) {
			s.emptied, s.size = true, 0
			dirs = append(dirs, s.Dir)
		}
	}
	m.mu.Unlock()
	for _, dir := range dirs {
		m.discard(dir)
	}
}

// sweep deletes the shadows that are no longer worth their space, and reports whether any remain.
func (m *Manager) sweep(ctx context.Context) bool {
	stale := func(s *shadow) bool { return missing(s.source) || time.Since(s.used) > shadowLifetime }
	m.emptyShadows(stale)
	if m.hasIdleShadow() && !m.cfg.Space.MayCache(ctx) {
		_ = m.Release()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.shadows, func(_ string, s *shadow) bool { return s.emptied && stale(s) })
	return len(m.shadows) > 0
}

func (m *Manager) hasIdleShadow() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.shadows {
		if !s.held && !s.emptied {
			return true
		}
	}
	return false
}

// Release deletes the shadows that are not in use, to free disk space. Snapshots stay.
func (m *Manager) Release() error {
	m.emptyShadows(func(*shadow) bool { return true })
	return nil
}

// Size implements space.Cache.
func (m *Manager) Size() (sum int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.shadows {
		sum += s.size
	}
	return sum
}
