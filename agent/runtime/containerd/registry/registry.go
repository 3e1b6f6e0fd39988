// Package registry resolves and fetches images: first from the cluster's registry and other mirrors, then
// from the image's own registry. Responses are bounded in size and time, because anyone who can create a pod
// chooses the registry.
package registry

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"time"

	"github.com/containerd/containerd/v2/core/remotes"
	"github.com/containerd/containerd/v2/core/remotes/docker"
	"golang.org/x/sync/semaphore"

	"github.com/musterhq/muster/agent/runtime"
)

// CertsDir is containerd's directory for registry configuration: HOST/hosts.toml, or just HOST/ca.crt.
// Changes take effect at the next pull.
const CertsDir = "/etc/containerd/certs.d"

const (
	// DefaultWait is how long a registry may take for minBytes.
	DefaultWait = time.Minute
	minBytes    = 64 << 10
	// defaultDownloads is how many layers a pull downloads at a time, as in containerd's CRI plugin.
	defaultDownloads = 3
)

// Mirror is a registry that is tried for every image, before the image's own registry.
type Mirror struct {
	// URL such as https://10.0.0.1:6443.
	URL string
	// TLS is set only for the cluster's registry.
	TLS *tls.Config
}

// Own reports whether the mirror is the cluster's registry.
func (m Mirror) Own() bool { return m.TLS != nil }

// Config selects the registries to pull from.
type Config struct {
	Mirrors []Mirror
	// Offline restricts pulls to the mirrors.
	Offline bool
	// CertsDir is usually the constant of this name. It is searched before the directories of Settings.
	CertsDir string
	Settings Settings
	// MirrorCredentials returns the node's credentials for a mirror's HOST/REPOSITORY, or nil. It may be nil.
	MirrorCredentials func(repository string) *runtime.RegistryAuth
	// Limits shares rate limits between pulls. It may be nil.
	Limits *RateLimits
	// Wait is DefaultWait if 0.
	Wait time.Duration
	// Logger may be nil.
	Logger *slog.Logger
}

// pull is the state of pulling one image.
type pull struct {
	Config
	// auth is for the image's own registry, and may be nil.
	auth *runtime.RegistryAuth
	// skipped has the URLs of the cluster's servers that are not used.
	skipped   map[string]bool
	failed    *failures
	downloads *semaphore.Weighted

	// Resolve sets the remaining fields.
	repository string
	route      *route
}

// NewResolver returns a resolver for pulling one image. auth may be nil.
func NewResolver(ctx context.Context, c Config, auth *runtime.RegistryAuth) remotes.Resolver {
	c.Wait = cmp.Or(c.Wait, DefaultWait)
	c.Limits = cmp.Or(c.Limits, &RateLimits{})
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	downloads := cmp.Or(max(c.Settings.Downloads, 0), defaultDownloads)
	p := &pull{
		Config: c, auth: auth, skipped: unreachableServers(ctx, c.Mirrors),
		failed: &failures{}, downloads: semaphore.NewWeighted(downloads),
	}
	hosts := func(string) ([]docker.RegistryHost, error) { return p.route.hosts(), nil }
	return resolver{docker.NewResolver(docker.ResolverOptions{Hosts: hosts}), p}
}
