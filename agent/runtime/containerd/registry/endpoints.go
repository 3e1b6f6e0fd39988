package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/containerd/containerd/v2/core/remotes/docker/config"

	"github.com/musterhq/muster/internal/model/buildimage"
)

const pullCapabilities = docker.HostCapabilityPull | docker.HostCapabilityResolve

// endpoints lists the places to try for the images of a registry, in order.
func (p *pull) endpoints(ctx context.Context, registry string) ([]*endpoint, error) {
	servers, self, err := p.servers(registry)
	if err != nil {
		return nil, err
	}
	out := withRole(clusterServer, servers...)
	if self || registry == buildimage.Registry { // A mirror would learn private names, or return an unrelated image.
		return out, nil
	}
	for _, m := range p.Mirrors {
		if m.Own() {
			continue
		}
		more, err := p.mirrorEndpoints(ctx, m.URL, registry)
		if err != nil {
			return nil, err
		}
		out = append(out, more...)
	}
	if p.Offline {
		return out, nil
	}
	hosts, err := p.configured(ctx, registry)
	return append(out, withRole(ordinary, hosts...)...), err
}

// servers returns the cluster's registry on each server. self is true if that is the image's own registry:
// `docker push SERVER:6443/app` stores the image without the registry's name, and every server has it.
func (p *pull) servers(registry string) (hosts []docker.RegistryHost, self bool, err error) {
	for _, m := range p.Mirrors {
		if !m.Own() {
			continue
		}
		u, err := parseEndpoint(m.URL)
		if err != nil {
			return nil, false, err
		}
		self = self || u.Host == registry
		if !p.skipped[m.URL] {
			client := m.client(p.Wait, p.failed)
			hosts = append(hosts, docker.RegistryHost{Client: client, Host: u.Host, Scheme: u.Scheme, Capabilities: pullCapabilities})
		}
	}
	path := "/v2/" + registry
	if self {
		path = "/v2"
	}
	for i := range hosts {
		hosts[i].Path = path
	}
	return hosts, self, nil
}

// mirrorEndpoints returns both layouts of a mirror. The full name comes first, because it is unambiguous: the
// mirror may have an unrelated image under the bare repository.
func (p *pull) mirrorEndpoints(ctx context.Context, address, registry string) ([]*endpoint, error) {
	u, err := parseEndpoint(address)
	if err != nil {
		return nil, err
	}
	// This mirror is tried for every registry, so it would collect all of the cluster's pull secrets.
	host, err := p.mirrorAt(ctx, u, registry, false)
	if err != nil {
		return nil, err
	}
	if !strings.Contains(host.Path+"/", "/v2/") {
		host.Path += "/v2"
	}
	full := host
	full.Path, full.Authorizer = u.Path+"/v2/"+registry, nil
	return append(withRole(fullName, full), withRole(ordinary, host)...), nil
}

// configured returns a registry's hosts from its hosts.toml, or else from containerd's configuration file.
func (p *pull) configured(ctx context.Context, registry string) ([]docker.RegistryHost, error) {
	dir, hasFile, err := p.hostDir(registry)
	if err != nil {
		return nil, err
	}
	options := config.HostOptions{Credentials: p.credentials(registry, nil, true)}
	if hasFile {
		return p.configure(ctx, registry, dir, options)
	}
	var hosts []docker.RegistryHost
	for _, address := range p.Settings.mirrors(registry) {
		u, err := parseEndpoint(address)
		if err != nil {
			return nil, fmt.Errorf("containerd's configuration: %w", err)
		}
		host, err := p.mirrorAt(ctx, u, registry, true)
		if err != nil {
			return nil, err
		}
		hosts = append(hosts, host)
	}
	if slices.ContainsFunc(hosts, func(h docker.RegistryHost) bool { return sameHost(h.Host, registry) }) {
		return hosts, nil
	}
	if options.DefaultTLS, err = p.Settings.tlsConfig(registry); err != nil {
		return nil, err
	}
	own, err := p.configure(ctx, registry, dir, options)
	return append(hosts, own...), err
}

// mirrorAt returns the host at a URL. The certificates and headers for that host apply, but not its own mirrors.
func (p *pull) mirrorAt(ctx context.Context, u *url.URL, registry string, shareCredentials bool) (docker.RegistryHost, error) {
	dir, hasFile, err := p.hostDir(u.Host)
	if err != nil {
		return docker.RegistryHost{}, err
	}
	if hasFile && filepath.Base(dir) == defaultDir {
		dir = "" // Its headers are meant for its own hosts.
	}
	credentials := p.credentials(registry, u, shareCredentials)
	options := config.HostOptions{Credentials: credentials, DefaultScheme: u.Scheme, UpdateClient: p.wrapMirrorClient}
	if options.DefaultTLS, err = p.Settings.tlsConfig(u.Host); err != nil {
		return docker.RegistryHost{}, err
	}
	hosts, err := p.configure(ctx, u.Host, dir, options)
	hosts = slices.DeleteFunc(hosts, func(h docker.RegistryHost) bool { return !sameHost(h.Host, u.Host) })
	if err == nil && len(hosts) == 0 {
		hosts, err = p.configure(ctx, u.Host, "", options)
	}
	if err != nil {
		return docker.RegistryHost{}, err
	}
	host := hosts[0]
	host.Scheme, host.Path, host.Capabilities = u.Scheme, u.Path, pullCapabilities
	host.Path = cmp.Or(host.Path, "/v2")
	return host, nil
}

// configure lets containerd read a host's directory, which may be "".
func (p *pull) configure(ctx context.Context, host, dir string, options config.HostOptions) ([]docker.RegistryHost, error) {
	options.HostDir = func(string) (string, error) { return dir, nil }
	if options.UpdateClient == nil {
		options.UpdateClient = p.wrapClient
	}
	hosts, err := config.ConfigureHosts(ctx, options)(host)
	for i, h := range hosts {
		hosts[i].Header = mergeHeaders(p.Settings.Registry.Headers, h.Header)
	}
	return hosts, err
}

// parseEndpoint adds the default scheme, and removes a trailing slash. Its errors do not quote a password.
func parseEndpoint(address string) (*url.URL, error) {
	hasScheme := strings.Contains(address, "://")
	if !hasScheme {
		address = "https://" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return nil, errors.New("mirror " + address[strings.LastIndex(address, "@")+1:] + " is not a URL such as https://HOST:PORT")
	}
	if !hasScheme && docker.IsLocalhost(u.Host) {
		u.Scheme = "http"
	}
	u.Path = strings.TrimRight(u.Path, "/")
	return u, nil
}
