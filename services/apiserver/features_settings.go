package apiserver

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/features/clustersettings"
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
	if s.config.CheckSettings == nil {
		return nil
	}
	return s.config.CheckSettings(changed)
}

// settingsCheck returns the admission of the settings. Their service is created later, because it depends on the object service.
func (f *features) settingsCheck() admission.Check {
	return admission.Check{Selects: clustersettings.Configures, Validate: func(r *admission.Request) error { return f.settings.Validate(r) }}
}
