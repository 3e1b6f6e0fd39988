// Package oidc authenticates OpenID Connect tokens, as configured by a Kubernetes AuthenticationConfiguration
// file. Kubernetes' library parses the file and verifies the tokens. This package reloads the file, keeps a
// slow issuer from blocking the others, and rejects reserved user and group names.
package oidc

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	api "k8s.io/apiserver/pkg/apis/apiserver"
	"k8s.io/apiserver/pkg/authentication/cel"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/badflag"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/userfile"
)

// reloadInterval is how often the file is read. Unlike inotify, polling also notices a replaced file or
// symlink.
const reloadInterval = 2 * time.Second

// Config is what Open needs.
type Config struct {
	// File, if not empty, holds an AuthenticationConfiguration.
	File string
	// SecretsFile, if not empty, maps issuer URLs to the client secrets for logins, in YAML.
	SecretsFile string
	// Own are the issuers of service account tokens, which the file must not name.
	Own []string
	// Settings override the contents of both files.
	Settings *settings.Live
	Logger   *slog.Logger
}

// Issuers are the configured OIDC issuers. Their methods may be called from any goroutine.
type Issuers struct {
	config   Config
	compiler func() cel.Compiler // Most clusters never need it.
	current  atomic.Pointer[rules]
	rejected atomic.Bool // The file's current content is invalid and not in use.

	reloading sync.Mutex
	logged    string // the last error of Reload
}

// rules is one immutable version of the configuration.
type rules struct {
	content   []byte // nil without a configuration
	anonymous *api.AnonymousAuthConfig
	issuers   map[string]*issuer // by URL
}

// Open loads the file, and fails if it is invalid. It contacts no issuer, so Run must follow.
func Open(config Config) (*Issuers, error) {
	config.Logger = config.Logger.With("component", "login")
	s := &Issuers{config: config, compiler: sync.OnceValue(cel.NewDefaultCompiler)}
	first, err := s.load(&rules{}, nil)
	if err != nil {
		return nil, badflag.Errorf("authentication-config", "--authentication-config %s: %w", config.File, err)
	}
	if _, err := readSecrets(nil, config.SecretsFile); err != nil && config.File != "" { // Without issuers, the secrets are unused.
		return nil, err
	}
	s.current.Store(first)
	return s, nil
}

// The keys of the files in the settings.
const (
	configKey  = "authentication-config"
	secretsKey = "dashboard-oidc-secrets"
)

// read returns a file's content from the settings, or else from this server's disk, and a name for errors. The content is nil
// if neither has the file, or if the setting is empty.
func read(key string, setting *string, path string) (content []byte, name string, err error) {
	switch {
	case setting != nil && *setting != "":
		return []byte(*setting), key, nil
	case setting != nil, path == "":
		return nil, key, nil
	}
	content, err = userfile.Read(path)
	return append([]byte{}, content...), path, err
}

// Check validates the contents of the files in an administrator's settings.
func (s *Issuers) Check(set settings.Overrides) error {
	if _, err := s.load(&rules{}, new(settings.Or(set.AuthenticationConfig, ""))); err != nil {
		return fmt.Errorf("%s: %w", configKey, err)
	}
	_, err := readSecrets(set.DashboardSecrets, "")
	return err
}

// Configured reports whether an AuthenticationConfiguration is in use.
func (s *Issuers) Configured() bool { return s.current.Load().content != nil }

// load returns the rules of the setting or the file, or old if they are unchanged. Unchanged issuers keep their fetched keys.
func (s *Issuers) load(old *rules, setting *string) (*rules, error) {
	content, name, err := read(configKey, setting, s.config.File)
	switch {
	case err != nil:
		return nil, err
	case (content == nil) == (old.content == nil) && bytes.Equal(content, old.content):
		return old, nil
	case content == nil:
		return &rules{}, nil
	}
	config, err := parse(content, name, s.compiler(), s.config.Own)
	if err != nil {
		return nil, err
	}
	next := &rules{content: content, anonymous: config.Anonymous, issuers: map[string]*issuer{}}
	for _, jwt := range config.JWT {
		i := old.issuers[jwt.Issuer.URL]
		if i == nil || !reflect.DeepEqual(i.config, jwt) {
			if i, err = newIssuer(jwt); err != nil {
				return nil, err
			}
		}
		next.issuers[jwt.Issuer.URL] = i
	}
	return next, nil
}

// Run runs issuer discovery and follows the file and the settings until ctx ends.
func (s *Issuers) Run(ctx context.Context) error {
	var group sync.WaitGroup
	defer group.Wait()
	running := map[*issuer]context.CancelFunc{}
	interval := reloadInterval
	if s.config.File == "" {
		interval = wait.Forever
	}
	for {
		changed := s.config.Settings.Changed()
		s.Reload()
		now := s.current.Load()
		for i, stop := range running {
			if now.issuers[i.config.Issuer.URL] != i {
				stop()
				delete(running, i)
			}
		}
		for _, i := range now.issuers {
			if running[i] == nil {
				life, stop := context.WithCancel(ctx)
				running[i] = stop
				group.Go(func() { i.run(life, s.compiler(), s.config.Logger) })
			}
		}
		if !wait.For(ctx, changed, interval) {
			return nil
		}
	}
}

// Reload activates a changed file or setting. As in Kubernetes, an invalid file leaves the current rules in place, so
// that it locks no one out.
func (s *Issuers) Reload() {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	old := s.current.Load()
	set := s.config.Settings.Get()
	_, err := readSecrets(set.DashboardSecrets, "")
	s.config.Settings.Fail(secretsKey, err)
	next, err := s.load(old, set.AuthenticationConfig)
	s.rejected.Store(err != nil)
	s.config.Settings.Fail(configKey, err)
	if err != nil {
		if err.Error() != s.logged {
			s.config.Logger.Error("authentication configuration reload failed; keeping the previous configuration", "file", s.config.File, "error", err)
		}
		s.logged = err.Error()
		return
	}
	if next != old || s.logged != "" {
		s.current.Store(next)
		s.config.Logger.Info("authentication configuration reloaded", "file", s.config.File, "issuers", len(next.issuers))
	}
	s.logged = ""
}

// Anonymous reports whether a path allows anonymous requests.
func (s *Issuers) Anonymous(path string) bool {
	return allowsAnonymous(s.current.Load().anonymous, path)
}

// Verify returns the token's user. ours is false if the token is not a JWT, or without a configuration. It waits only for the token's own
// issuer, and for a few seconds at most.
func (s *Issuers) Verify(ctx context.Context, token string) (user access.User, ours bool, err error) {
	unverified, ok := peek(token)
	if !ok || !s.Configured() {
		return access.User{}, false, nil
	}
	i := s.current.Load().issuers[unverified.issuer()]
	if i == nil {
		return access.User{}, true, fmt.Errorf("the token's issuer %.200q is not in the authentication configuration: "+
			"url must match it exactly, including a trailing slash", unverified.issuer())
	}
	user, err = i.verify(ctx, token, unverified.expires())
	return user, true, err
}

// Expires returns the expiry of an OIDC token, which must already be verified.
func (s *Issuers) Expires(token string) (time.Time, bool) {
	unverified, ok := peek(token)
	return unverified.expires(), ok && s.current.Load().issuers[unverified.issuer()] != nil
}
