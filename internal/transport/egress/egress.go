// Package egress selects the HTTP proxy for requests that may leave the cluster. It follows HTTPS_PROXY,
// HTTP_PROXY and NO_PROXY, and never sends the cluster's own addresses to the proxy. Like those variables, the
// exclusions apply to the whole process.
package egress

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/net/http/httpproxy"
	corev1 "k8s.io/api/core/v1"
)

// Cluster lists the destinations that bypass the proxy.
type Cluster struct {
	// CIDRs are the pod and Service CIDRs.
	CIDRs []netip.Prefix
	// Domain is the cluster's DNS domain. Names that end in .svc are always excluded with it.
	Domain string
	// Hosts are names and IP addresses. They match exactly, so a node named "com" excludes no domain.
	Hosts []string
}

// AddServers adds the hosts of HOST:PORT addresses.
func (c *Cluster) AddServers(addresses []string) {
	for _, address := range addresses {
		if host, _, err := net.SplitHostPort(address); err == nil {
			c.Hosts = append(c.Hosts, strings.ToLower(host))
		}
	}
}

// AddNode adds a node's name and IP addresses. It skips the DNS names in the status, with which a node could
// take any registry or issuer off the proxy.
func (c *Cluster) AddNode(n *corev1.Node) {
	c.Hosts = append(c.Hosts, n.Name)
	for _, a := range n.Status.Addresses {
		if ip, err := netip.ParseAddr(a.Address); err == nil {
			c.Hosts = append(c.Hosts, ip.String())
		}
	}
}

// clusters has the *func() Cluster of each Exclude as a key.
var clusters sync.Map

// Exclude makes a cluster's destinations bypass the proxy until stop is called. current is called for each
// request that would otherwise use the proxy, from any goroutine, and must not block.
func Exclude(current func() Cluster) (stop func()) {
	clusters.Store(&current, nil)
	return func() { clusters.Delete(&current) }
}

func eachCluster(yield func(Cluster) bool) {
	clusters.Range(func(current, _ any) bool { return yield((*current.(*func() Cluster))()) })
}

// Proxy is an http.Transport's Proxy function. Its errors do not contain the proxy's credentials.
func Proxy(request *http.Request) (*url.URL, error) {
	config := httpproxy.FromEnvironment()
	name, address := "HTTPS_PROXY", config.HTTPSProxy
	if request.URL.Scheme == "http" {
		name, address = "HTTP_PROXY", config.HTTPProxy
	}
	if address == "" {
		return nil, nil
	}
	// The library only evaluates NO_PROXY. It would ignore an invalid address, or take part of a password for
	// the host.
	config.HTTPSProxy, config.HTTPProxy = "proxy", "proxy"
	if proxy, err := config.ProxyFunc()(request.URL); proxy == nil {
		return nil, err
	}
	for c := range eachCluster {
		if c.contains(request.URL.Hostname()) {
			return nil, nil
		}
	}
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	proxy, err := url.Parse(address)
	if err != nil || proxy.Hostname() == "" || (proxy.User == nil && strings.Contains(address, "@")) ||
		!slices.Contains([]string{"http", "https", "socks5", "socks5h"}, proxy.Scheme) {
		return nil, fmt.Errorf("%s is not a URL such as http://proxy.example:3128; percent-encode special characters in its password", name)
	}
	return proxy, nil
}

func (c Cluster) contains(host string) bool {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	if ip, err := netip.ParseAddr(host); err == nil {
		ip = ip.Unmap()
		return slices.Contains(c.Hosts, ip.String()) || slices.ContainsFunc(c.CIDRs, func(p netip.Prefix) bool { return p.Contains(ip) })
	}
	return slices.Contains(c.Hosts, host) || slices.ContainsFunc(c.suffixes(), func(s string) bool { return strings.HasSuffix(host, s) })
}

func (c Cluster) suffixes() []string {
	if c.Domain == "" {
		return nil
	}
	return []string{".svc", "." + c.Domain}
}

// Environ returns the environment for a child process, with the cluster's CIDRs and domain added to NO_PROXY.
// It omits the hosts, because those of a large cluster exceed the size limit of a variable.
func Environ() []string {
	config := httpproxy.FromEnvironment()
	if (config.HTTPSProxy == "" && config.HTTPProxy == "") || config.NoProxy == "*" {
		return os.Environ()
	}
	entries := []string{config.NoProxy}
	for c := range eachCluster {
		entries = append(entries, c.suffixes()...)
		for _, cidr := range c.CIDRs {
			entries = append(entries, cidr.String())
		}
	}
	list := strings.Trim(strings.Join(entries, ","), ",")
	return append(os.Environ(), "NO_PROXY="+list, "no_proxy="+list) // os/exec uses the last value.
}
