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
	// File holds an AuthenticationConfiguration.
	File string
	// SecretsFile, if not empty, maps issuer URLs to the client secrets for logins, in YAML.
	SecretsFile string
	// Own are the issuers of service account tokens, which the file must not name.
	Own    []string
	Logger *slog.Logger
}

// Issuers are the configured OIDC issuers. Their methods may be called from any goroutine.
type Issuers struct {
	config   Config
	compiler cel.Compiler
	current  atomic.Pointer[rules]
	rejected atomic.Bool // The file's current content is invalid and not in use.
}

// rules is one immutable version of the configuration.
type rules struct {
	content   []byte
	anonymous *api.AnonymousAuthConfig
	issuers   map[string]*issuer // by URL
}

// Open loads the file, and fails if it is invalid. It contacts no issuer, so Run must follow.
func Open(config Config) (*Issuers, error) {
	config.Logger = config.Logger.With("component", "login")
	s := &Issuers{config: config, compiler: cel.NewDefaultCompiler()}
	first, err := s.load(&rules{})
	if err != nil {
		return nil, badflag.Errorf("authentication-config", "--authentication-config %s: %w", config.File, err)
	}
	if _, err := s.clientSecrets(); err != nil {
		return nil, err
	}
	s.current.Store(first)
	return s, nil
}

// load returns the file's rules, or old if the file is unchanged. Unchanged issuers keep their fetched keys.
func (s *Issuers) load(old *rules) (*rules, error) {
	content, err := userfile.Read(s.config.File)
	if err != nil {
		return nil, err
	}
	if old.content != nil && bytes.Equal(content, old.content) {
		return old, nil
	}
	config, err := parse(content, s.config.File, s.compiler, s.config.Own)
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

// Run runs issuer discovery and reloads the file until ctx ends.
func (s *Issuers) Run(ctx context.Context) error {
	var group sync.WaitGroup
	defer group.Wait()
	running := map[*issuer]context.CancelFunc{}
	for lastError := ""; ; lastError = s.reload(lastError) {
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
				group.Go(func() { i.run(life, s.compiler, s.config.Logger) })
			}
		}
		if !wait.Sleep(ctx, reloadInterval) {
			return nil
		}
	}
}

// reload activates a changed file. As in Kubernetes, an invalid file leaves the current rules in place, so
// that it locks no one out. It returns the error text, and logs it unless it equals lastError.
func (s *Issuers) reload(lastError string) string {
	old := s.current.Load()
	next, err := s.load(old)
	s.rejected.Store(err != nil)
	if err != nil {
		if err.Error() != lastError {
			s.config.Logger.Error("authentication configuration reload failed; keeping the previous configuration", "file", s.config.File, "error", err)
		}
		return err.Error()
	}
	if next != old || lastError != "" {
		s.current.Store(next)
		s.config.Logger.Info("authentication configuration reloaded", "file", s.config.File, "issuers", len(next.issuers))
	}
	return ""
}

// Anonymous reports whether a path allows anonymous requests.
func (s *Issuers) Anonymous(path string) bool {
	return allowsAnonymous(s.current.Load().anonymous, path)
}

// Verify returns the token's user. ours is false if the token is not a JWT. It waits only for the token's own
// issuer, and for a few seconds at most.
func (s *Issuers) Verify(ctx context.Context, token string) (user access.User, ours bool, err error) {
	unverified, ok := peek(token)
	if !ok {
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
