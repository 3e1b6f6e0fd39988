package registry

import (
	"net/url"
	"strings"

	"github.com/containerd/containerd/v2/core/remotes/docker"
)

// credentials returns the callback for hosts that request authentication. A mirror with a dedicated login gets
// that login: from the node's files, or from the URL mirror, which may be nil. Other hosts get the credentials for
// the image's registry, as under the kubelet, unless share is false.
func (p *pull) credentials(registry string, mirror *url.URL, share bool) func(host string) (user, password string, err error) {
	return func(host string) (string, string, error) {
		isRegistry := sameHost(host, registry)
		if (isRegistry || (share && p.route.endsAt(host))) && p.auth != nil {
			return p.auth.Username, p.auth.Password, nil
		}
		if mirror != nil && mirror.User != nil && sameHost(host, mirror.Host) {
			password, _ := mirror.User.Password()
			return mirror.User.Username(), password, nil
		}
		if !isRegistry && p.MirrorCredentials != nil && p.route.has(host) {
			if auth := p.MirrorCredentials(host + "/" + p.repository); auth != nil {
				return auth.Username, auth.Password, nil
			}
		}
		if share && p.auth != nil {
			return p.auth.Username, p.auth.Password, nil
		}
		configured, err := p.Settings.credentials(host)
		return configured.Username, configured.Password, err
	}
}

// sameHost ignores case, the default port, and the difference between Docker Hub's name and address.
func sameHost(a, b string) bool {
	canonical := func(host string) string {
		host, _ = docker.DefaultHost(strings.TrimSuffix(strings.ToLower(host), ":443"))
		return host
	}
	return canonical(a) == canonical(b)
}
