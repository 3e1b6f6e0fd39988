package apiserver

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/features/clustersettings"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/autobackup"
)

// wireSettings creates the service that feeds Config.Settings.
func (s *Server) wireSettings() error {
	installation, err := s.installation()
	if err != nil {
		return err
	}
	flags := s.config.Flags
	if flags == nil {
		flags = func() (settings.Values, error) { return settings.Values{}, nil }
	}
	s.features.settings = clustersettings.New(clustersettings.Config{
		Name: s.config.Name, Installation: installation, Replica: s.replica, Objects: s.objects, Members: s.memberNames,
		Flags: flags, Check: s.checkSettings, IsClusterAdmin: s.authorizer.IsClusterAdmin, Live: s.config.Settings,
		Logger: s.config.Logger.With("component", "settings"),
	})
	return nil
}

// installation returns the random ID of the data directory, which it creates at the first start.
func (s *Server) installation() (string, error) {
	if s.config.InMemory {
		return s.config.Name, nil
	}
	path := filepath.Join(s.config.DataDir, "installation")
	stored, err := os.ReadFile(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return string(stored), err
	}
	id := rand.Text()
	// A server must start on a full disk. With another ID at the next start, it only cannot withdraw a copied setting.
	if err := durable.ReplaceFile(path, []byte(id), 0o600); err != nil {
		s.logger.Warn("storing the ID of the installation failed", "file", path, "error", err)
	}
	return id, nil
}

// checkSettings validates the settings that an administrator has changed.
func (s *Server) checkSettings(changed settings.Overrides) error {
	accounts := ServiceAccountOptions{}.With(changed)
	dashboard := s.config.withDashboard(s.config.Settings.Get()).withDashboard(changed)
	failures := []error{accounts.ValidateDiscoverable(), dashboard.checkDashboard(), s.issuers.Check(changed), autobackup.CheckSettings(changed)}
	if s.config.CheckSettings != nil {
		failures = append(failures, s.config.CheckSettings(changed))
	}
	return errors.Join(failures...)
}

// waitCurrent waits until the server has applied what was committed before it started, including the settings.
func (s *Server) waitCurrent(ctx context.Context) error {
	if err := s.replica.WaitReady(ctx); err != nil {
		return err
	}
	if !wait.For(ctx, s.features.settings.Loaded(), wait.Forever) {
		return context.Cause(ctx)
	}
	s.issuers.Reload()
	return nil
}

// maintainDefaults runs the bootstrap controller. With the settings of an old snapshot, it could delete the dashboard's certificate.
func (s *Server) maintainDefaults(ctx context.Context) error {
	if !wait.For(ctx, s.features.settings.Loaded(), wait.Forever) {
		return nil
	}
	return s.bootstrap.Run(ctx)
}

// settingsCheck returns the admission of the settings. Their service is created later, because it depends on the object service.
func (f *features) settingsCheck() admission.Check {
	return admission.Check{
		Selects:  clustersettings.Configures,
		Admit:    clustersettings.Normalize,
		Validate: func(r *admission.Request) error { return f.settings.Validate(r) },
	}
}
