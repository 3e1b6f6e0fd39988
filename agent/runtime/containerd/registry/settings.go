package registry

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/containerd/daemonconfig"
)

// dockerCertsDir is Docker's equivalent of CertsDir.
const dockerCertsDir = "/etc/docker/certs.d"

// criPlugins names the plugin that holds the registries, in configuration versions 1, 2, and 3 or later.
var criPlugins = []string{"cri", "io.containerd.grpc.v1.cri", "io.containerd.cri.v1.images"}

// Settings are the registry settings of containerd's CRI plugin. Muster does not use that plugin, but
// administrators and installers configure it.
type Settings struct {
	// Downloads is how many layers a pull downloads at a time; 0 for the default.
	Downloads int64 `toml:"max_concurrent_downloads"`
	Registry  struct {
		// ConfigPath lists directories such as CertsDir, separated by colons.
		ConfigPath string `toml:"config_path"`
		// Mirrors are keyed by registry, or "*".
		Mirrors map[string]struct {
			Endpoints []string `toml:"endpoint"`
		} `toml:"mirrors"`
		// Configs are keyed by the host that is contacted.
		Configs map[string]hostSettings `toml:"configs"`
		// Auths is the older form of the credentials in Configs, keyed by URL.
		Auths   map[string]authSettings `toml:"auths"`
		Headers http.Header             `toml:"headers"`
	} `toml:"registry"`
}

type hostSettings struct {
	Auth authSettings `toml:"auth"`
	TLS  tlsSettings  `toml:"tls"`
}

type authSettings struct {
	Username      string `toml:"username"`
	Password      string `toml:"password"`
	Auth          string `toml:"auth"`
	IdentityToken string `toml:"identitytoken"`
}

type tlsSettings struct {
	CA         string `toml:"ca_file"`
	Cert       string `toml:"cert_file"`
	Key        string `toml:"key_file"`
	SkipVerify bool   `toml:"insecure_skip_verify"`
}

// ReadSettings reads containerd's configuration file, and adds Docker's directory to the search path. After an
// error, the settings have only that directory.
func ReadSettings(path string) (Settings, error) {
	var s Settings
	_, err := daemonconfig.Decode(path, criPlugins, &s)
	if err != nil {
		s = Settings{}
	}
	s.Registry.ConfigPath += string(filepath.ListSeparator) + dockerCertsDir
	return s, err
}

// mirrors returns the URLs of a registry's mirrors.
func (s Settings) mirrors(registry string) []string {
	if own, ok := s.Registry.Mirrors[registry]; ok {
		return own.Endpoints
	}
	return s.Registry.Mirrors["*"].Endpoints
}

func (s Settings) of(host string) (found hostSettings) {
	for key, config := range s.Registry.Configs {
		if key == host {
			found = config
			break
		}
		if sameHost(key, host) {
			found = config
		}
	}
	for address, auth := range s.Registry.Auths {
		if u, err := parseEndpoint(address); err == nil && sameHost(u.Host, host) {
			found.Auth = auth
		}
	}
	return found
}

// credentials returns the zero value if a host has none. An identity token is a password without a user.
func (s Settings) credentials(host string) (runtime.RegistryAuth, error) {
	switch a := s.of(host).Auth; {
	case a.Username != "":
		return runtime.RegistryAuth{Username: a.Username, Password: a.Password}, nil
	case a.IdentityToken != "" || a.Auth == "":
		return runtime.RegistryAuth{Password: a.IdentityToken}, nil
	default:
		decoded, err := base64.StdEncoding.DecodeString(a.Auth)
		user, password, ok := strings.Cut(string(decoded), ":")
		if err != nil || !ok {
			return runtime.RegistryAuth{}, fmt.Errorf("auth of %s in containerd's configuration is not the base64 of USERNAME:PASSWORD", host)
		}
		return runtime.RegistryAuth{Username: user, Password: password}, nil
	}
}

// tlsConfig returns nil if a host has no TLS settings.
func (s Settings) tlsConfig(host string) (*tls.Config, error) {
	t := s.of(host).TLS
	if t == (tlsSettings{}) {
		return nil, nil
	}
	config := &tls.Config{InsecureSkipVerify: t.SkipVerify}
	if t.Cert != "" || t.Key != "" {
		pair, err := tls.LoadX509KeyPair(t.Cert, t.Key)
		if err != nil {
			return nil, fmt.Errorf("read cert_file and key_file of %s in containerd's configuration: %w", host, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	if t.CA == "" {
		return config, nil
	}
	authorities, err := os.ReadFile(t.CA)
	if err != nil {
		return nil, fmt.Errorf("read ca_file of %s in containerd's configuration: %w", host, err)
	}
	if config.RootCAs, err = x509.SystemCertPool(); err != nil {
		config.RootCAs = x509.NewCertPool()
	}
	if !config.RootCAs.AppendCertsFromPEM(authorities) {
		return nil, fmt.Errorf("%s, the ca_file of %s in containerd's configuration, has no PEM certificate", t.CA, host)
	}
	return config, nil
}
