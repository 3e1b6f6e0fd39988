package certificates

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/security/pki"
)

const (
	// reloadInterval is how soon a running member loads a certificate that a command has renewed.
	reloadInterval = 5 * time.Second
	checkInterval  = 24 * time.Hour
)

// Maintain maintains a running member's certificates until ctx ends. It reloads the pairs, which are keyed by
// name, after a command renews them. Once a day it renews a server's admin kubeconfig if due, and warns about
// certificates that expire soon.
func Maintain(ctx context.Context, logger *slog.Logger, dataDir string, pairs map[string]*pki.KeyPair) error {
	logger = logger.With("component", "certificates")
	var lastCheck time.Time
	for {
		// Use the wall clock, because the monotonic clock stops during suspend.
		if now := time.Now().Round(0); now.Sub(lastCheck).Abs() >= checkInterval {
			lastCheck = now
			if err := renewAndWarn(ctx, logger, dataDir); err != nil {
				logger.Warn("certificate maintenance failed", "path", dataDir, "error", err)
			}
		}
		if !tick.Wait(ctx, reloadInterval) {
			return nil
		}
		for name, pair := range pairs {
			reload(logger, fileOf(dataDir, name), pair)
		}
	}
}

// reload rereads a pair if its file has a valid certificate that expires later or replaces an invalid one.
// The key is written first, so it already exists. The current pair stays in use if the file is unreadable,
// until the next attempt, or if a repaired file lacks some of its names.
func reload(logger *slog.Logger, file string, pair *pki.KeyPair) {
	all, err := read(file)
	if err != nil || pki.CheckValidity(all[0], time.Now()) != nil {
		return
	}
	written := names(all[0])
	if slices.ContainsFunc(names(pair.Leaf()), func(name string) bool { return !slices.Contains(written, name) }) {
		return
	}
	if (all[0].NotAfter.After(pair.Leaf().NotAfter) || pki.CheckValidity(pair.Leaf(), time.Now()) != nil) && pair.Reload() == nil {
		logger.Info("loaded renewed certificate", "user", pair.Identity().User, "expires", pair.Leaf().NotAfter)
	}
}

// isDue reports whether a certificate is due for renewal, or was issued while the clock was ahead.
func isDue(pair *pki.KeyPair) bool {
	now := time.Now()
	return now.After(pair.RenewAt()) || now.Before(pair.Leaf().NotBefore)
}

func renewAndWarn(ctx context.Context, logger *slog.Logger, dataDir string) error {
	m, err := datadir.Read(dataDir)
	if err != nil {
		return err
	}
	var notRenewed error
	if path, ok := adminFile(m); ok {
		// OfMembers reports an unreadable file.
		if access, err := kubeconfig.Load(path); err == nil && isDue(access.KeyPair) {
			notRenewed = Renewer{Here: []datadir.Member{m}, Renewed: func(c Certificate) {
				logger.Info("renewed the admin kubeconfig; copies of it are not renewed", "file", c.File, "expires", c.Expires)
			}}.Kubeconfig(ctx, path, "")
		}
	}
	all, err := OfMembers(m)
	for _, c := range all {
		if c.Problem != "" {
			logger.Warn("certificate cannot be used", "file", c.File, "error", c.Problem, "remedy", c.Remedy())
		} else if c.Status != OK {
			logger.Warn("certificate expires soon", "subject", c.Subject, "file", c.File, "expires", c.Expires, "remedy", c.Remedy())
		}
	}
	return errors.Join(notRenewed, err)
}
