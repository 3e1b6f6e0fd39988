package registry

import (
	"net/url"
	"strings"

	"github.com/containerd/containerd/v2/core/remotes/docker"
)

// trust decides which credentials a host gets. containerd would send the image's credentials to every mirror,
// and to every target of a redirect that requests them.
type trust struct {
	*pull
	// registry is the host in the image's name.
	registry string
	// server is the address that the registry's own hosts.toml gives it, if any.
	server string
	// mirror may be nil. Its URL can contain credentials.
	mirror *url.URL
}

// credentials returns the user and password for a host that has requested authentication.
func (t *trust) credentials(host string) (user, password string, err error) {
	auth := t.auth
	switch {
	case sameHost(host, t.registry), sameHost(host, t.server):
	case t.mirror != nil && t.mirror.User != nil && sameHost(host, t.mirror.Host):
		password, _ = t.mirror.User.Password()
		return t.mirror.User.Username(), password, nil
	case t.MirrorCredentials != nil && t.route.has(host):
		auth = t.MirrorCredentials(host + "/" + t.repository)
	default:
		auth = nil
	}
	if auth != nil {
		return auth.Username, auth.Password, nil
	}
	configured, err := t.Settings.credentials(host)
	return configured.Username, configured.Password, err
}

// sameHost ignores case, the default port, and the difference between Docker Hub's name and address.
func sameHost(a, b string) bool {
	canonical := func(host string) string {
		host, _ = docker.DefaultHost(strings.TrimSuffix(strings.ToLower(host), ":443"))
		return host
	}
	return canonical(a) == canonical(b)
}
