// Package plugin implements the kubelet's plugin registration. A CSI driver, DRA driver or device plugin
// announces itself by creating a Unix socket in the registry directory, and leaves by removing the socket.
package plugin

import (
	"cmp"
	"context"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/fsnotify/fsnotify"
)

// rescanInterval is how often the directory is read if it cannot be watched.
const rescanInterval = 2 * time.Second

// Watcher registers the plugins whose sockets are in a directory or its subdirectories.
type Watcher struct {
	// Dir is /var/lib/kubelet/plugins_registry.
	Dir      string
	Handlers Handlers
	Logger   *slog.Logger
}

// socketID changes when a restarted plugin replaces its socket. File systems reuse inode numbers, so the
// time is needed too.
type socketID struct {
	inode    uint64
	modified time.Time
}

// session is the goroutine that owns one socket.
type session struct {
	id     socketID
	cancel context.CancelCauseFunc
	done   chan struct{}
}

// Run watches until ctx ends. Each socket has a goroutine, so a hung plugin delays no other plugin. Plugins
// are not deregistered when ctx ends, because they keep running while the agent restarts.
func (w Watcher) Run(ctx context.Context) error { return w.run(ctx, fsnotify.NewWatcher) }

// run polls while inotify fails, because pods can exhaust its limits, which they share with the agent.
func (w Watcher) run(ctx context.Context, newWatcher func() (*fsnotify.Watcher, error)) error {
	var events <-chan fsnotify.Event
	var overflows <-chan error
	notify, notifyErr := newWatcher()
	watch := func(string) error { return notifyErr }
	if notifyErr == nil {
		defer notify.Close()
		watch, events, overflows = notify.Add, notify.Events, notify.Errors
	}
	sessions := map[string]*session{}
	defer func() {
		for _, s := range sessions {
			<-s.done
		}
	}()
	var rescan <-chan time.Time
	for {
		sockets, err := w.scan(watch)
		if err != nil && rescan == nil {
			w.Logger.Warn("watching the plugin registry failed; polling it instead", "path", w.Dir, "error", err)
		}
		rescan = nil
		if err != nil {
			rescan = time.After(rescanInterval)
		}
		w.reconcile(ctx, sessions, sockets)
		select {
		case <-ctx.Done():
			return nil
		case <-events:
		case err := <-overflows: // The next scan makes up for the lost events.
			w.Logger.Debug("plugin registry events were lost", "path", w.Dir, "error", err)
		case <-rescan:
		}
	}
}

// scan returns the sockets by path. It watches each directory before reading it, so that no socket is missed.
// An error means that a change may cause no event.
func (w Watcher) scan(watch func(dir string) error) (sockets map[string]socketID, failed error) {
	sockets, failed = map[string]socketID{}, os.MkdirAll(w.Dir, 0o750)
	_ = filepath.WalkDir(w.Dir, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil: // It was removed meanwhile.
		case entry.IsDir():
			failed = cmp.Or(failed, watch(path))
		case entry.Type() == fs.ModeSocket && !strings.HasPrefix(entry.Name(), "."):
			if info, err := entry.Info(); err == nil {
				sockets[path] = socketID{info.Sys().(*syscall.Stat_t).Ino, info.ModTime()}
			}
		}
		return nil
	})
	return sockets, failed
}

// reconcile ends the sessions of removed or replaced sockets, and starts the sessions of new sockets.
func (w Watcher) reconcile(ctx context.Context, sessions map[string]*session, sockets map[string]socketID) {
	for path, s := range sessions {
		if id, ok := sockets[path]; ok && id == s.id {
			continue
		}
		s.cancel(errRemoved)
		s.id = socketID{}
		select {
		case <-s.done:
			delete(sessions, path)
		default:
		}
	}
	for path, id := range sockets {
		previous := sessions[path]
		if previous != nil && previous.id == id {
			continue
		}
		ctx, cancel := context.WithCancelCause(ctx)
		s := &session{id: id, cancel: cancel, done: make(chan struct{})}
		sessions[path] = s
		go func() {
			defer close(s.done)
			if previous != nil {
				<-previous.done // Its deregistration must not undo this registration.
			}
			w.serve(ctx, path)
		}()
	}
}
