package clustersettings

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// checkInterval is how often the server rereads the files that its flags name, and the list of members.
	checkInterval = time.Minute
	// retryInterval follows a failure, and applies while the feature level is too low for a flag.
	retryInterval = time.Second
	// writeTimeout keeps a write without quorum from delaying new values.
	writeTimeout = 10 * time.Second
)

// Run follows the settings until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	changed := make(chan struct{}, 1)
	var watchers sync.WaitGroup
	defer watchers.Wait()
	for _, resource := range []string{"configmaps", "secrets"} {
		watchers.Go(func() { s.watch(ctx, resource, changed) })
	}
	if !s.load(ctx) {
		return nil
	}
	for ctx.Err() == nil {
		_, failed := s.config.Live.Failures()
		timer := time.NewTimer(s.reconcile(ctx))
		select {
		case <-ctx.Done():
		case <-changed:
		case <-failed:
		case <-timer.C:
		}
		timer.Stop()
	}
	return nil
}

// load waits for the cluster's current state, and reports false if ctx ends first.
func (s *Service) load(ctx context.Context) bool {
	for {
		view, err := s.config.Replica.Read(ctx)
		if err != nil {
			view = s.config.Replica.Store().View()
		}
		flags, _ := s.config.Flags() // Only the keys matter here.
		s.follow(view, flags)
		if err == nil {
			close(s.loaded)
			return true
		}
		if !wait.Sleep(ctx, retryInterval/10) {
			return false
		}
	}
}

// watch signals the changes of the settings' objects of one resource.
func (s *Service) watch(ctx context.Context, resource string, changed chan<- struct{}) {
	store := s.config.Replica.Store()
	for ctx.Err() == nil {
		watcher, err := store.Watch(resource, settings.Namespace, "", store.Revision())
		wait.Notify(changed)
		for err == nil {
			var events []state.Event
			events, err = watcher.Next(ctx)
			if slices.ContainsFunc(events, concernsSettings) {
				wait.Notify(changed)
			}
		}
	}
}

func concernsSettings(event state.Event) bool {
	name := cmp.Or(event.Entry, event.Prev).Key.Name
	return name == settings.Name || name == settings.FilesName
}

// reconcile applies the current settings and records this server's flags. It returns when to run again.
func (s *Service) reconcile(ctx context.Context) time.Duration {
	view := s.config.Replica.Store().View()
	flags, err := s.config.Flags()
	stored := s.follow(view, flags)
	if err != nil { // The component that uses the file reports that. An empty value must not be copied.
		s.config.Logger.Debug("reading a setting's file failed", "server", s.config.Name, "error", err)
		return checkInterval
	}
	err = s.publish(ctx, view, stored, flags)
	if err == nil && len(flags.At(view.Level())) < len(flags) { // The other servers must learn these flags when the level is raised.
		return retryInterval
	}
	if err == nil {
		return checkInterval
	}
	if !isConcurrent(err) && ctx.Err() == nil {
		s.config.Logger.Debug("recording the server's settings failed; will retry", "server", s.config.Name, "error", err)
	}
	return wait.Spread(retryInterval)
}

// follow passes the settings of a view to the server's components.
func (s *Service) follow(view state.View, flags settings.Values) settings.Stored {
	stored := Read(view)
	overrides, invalid := stored.Overrides(flags)
	for key := range s.invalid {
		s.config.Live.Fail(key, invalid[key])
	}
	for key, err := range invalid {
		s.config.Live.Fail(key, err)
	}
	s.invalid = invalid
	s.last.Store(&followed{stored: stored, flags: flags})
	s.config.Live.Set(overrides)
	return stored
}

func (s *Service) publish(ctx context.Context, view state.View, stored settings.Stored, flags settings.Values) error {
	members := s.config.Members()
	if !slices.Contains(members, s.config.Name) {
		return nil
	}
	failures, _ := s.config.Live.Failures()
	own := settings.Own{Name: s.config.Name, Installation: s.config.Installation, Flags: flags.At(view.Level()), Failures: failures}
	entries := stored.Publish(own, members).FileEntries()
	ctx, cancel := context.WithTimeout(access.AsServer(ctx, s.config.Name, ""), writeTimeout)
	defer cancel()
	return s.store(ctx, objectsIn(view, settings.FilesName).Write(settings.FilesName, entries))
}
