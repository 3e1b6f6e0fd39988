package traefik

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Commit is the one configuration that Traefik has for all stacks. It is plain data, which does not change after Combine.
// The zero value has no settings.
type Commit struct {
	// Definitions has the first definition of each key, and a second one if that differs.
	Definitions map[string][]Definition
	EntryPoints []string
	NeedsEnable bool
	// These fields name a target whose Stack or Proxy has that property, or are empty. Local needs all proxies to be local.
	Unread, Unknown, Local, NeedsClientCertificates string
	// Servers has the services that Traefik can reach, by each of their names.
	Servers map[string][]Server
	// AuthPorts has the ports that forwardAuth middlewares name, by target and service.
	AuthPorts map[string]map[string][]int32
	// Routed has the namespaces of the stacks with labels, whose routers can use those middlewares.
	Routed []string
}

// Definition is a stack's definition of a middleware, or of another named part of the configuration.
type Definition struct {
	Target  string
	Options Options
	Secrets []string
}

// Combine merges the contributions of a commit's targets. Its cost is linear in their size.
func Combine(stacks []Stack) Commit {
	c := Commit{Definitions: map[string][]Definition{}, Servers: map[string][]Server{}, AuthPorts: map[string]map[string][]int32{}}
	networks := map[string]bool{}
	isPublic := false
	for _, s := range stacks {
		c.addDefinitions(s)
		if s.HasLabels {
			c.Routed = append(c.Routed, s.Namespace)
		}
		if s.IsUnread {
			c.Unread = cmp.Or(c.Unread, s.Target)
		}
		for _, p := range s.Proxies {
			c.addProxy(s.Target, p)
			isPublic = isPublic || !p.IsLocal
			for _, name := range p.Networks {
				networks[name] = true
			}
		}
	}
	if isPublic {
		c.Local = ""
	}
	for _, s := range stacks {
		c.addServers(s, networks)
	}
	for _, s := range stacks {
		c.addAuthPorts(s)
	}
	if c.Unknown != "" { // The known settings may not be those that apply.
		c.dropEntryPoints()
	}
	return c
}

// dropEntryPoints leaves only the settings that a router's labels name.
func (c *Commit) dropEntryPoints() {
	c.EntryPoints = nil
	c.NeedsEnable = false
	c.Local = ""
	c.NeedsClientCertificates = ""
}

func (c *Commit) addDefinitions(s Stack) {
	for _, key := range s.keys() {
		known := c.Definitions[key]
		name, isEntryPoint := strings.CutPrefix(key, entryPointKey(""))
		if isEntryPoint && len(known) == 0 {
			c.EntryPoints = append(c.EntryPoints, name)
		}
		if len(known) == 0 || (len(known) == 1 && !maps.Equal(known[0].Options, s.Definitions[key])) {
			c.Definitions[key] = append(known, Definition{Target: s.Target, Options: s.Definitions[key], Secrets: s.Secrets[key]})
		}
	}
}

func (c *Commit) addProxy(target string, p Proxy) {
	c.NeedsEnable = c.NeedsEnable || p.NeedsEnable
	if p.IsUnknown {
		c.Unknown = cmp.Or(c.Unknown, target)
	}
	if p.IsLocal {
		c.Local = cmp.Or(c.Local, target)
	}
	if p.NeedsClientCertificates {
		c.NeedsClientCertificates = cmp.Or(c.NeedsClientCertificates, target)
	}
}

// addServers omits the services outside Traefik's networks, so that a private service with a common name, such as server,
// never decides on a login. Without a known Traefik, any shared network could be Traefik's.
func (c *Commit) addServers(s Stack, networks map[string]bool) {
	isReachable := func(network string) bool { return networks[network] }
	for _, server := range s.Servers {
		couldBeReachable := len(networks) == 0 && server.IsShared
		if !couldBeReachable && !slices.ContainsFunc(server.Networks, isReachable) {
			continue
		}
		for _, name := range server.Names {
			found := Server{Service: server.Service, Object: server.Object, Target: s.Target, Namespace: s.Namespace}
			c.Servers[name] = append(c.Servers[name], found)
		}
	}
}

func (c *Commit) addAuthPorts(s Stack) {
	for _, key := range s.keys() {
		address, err := url.Parse(s.Definitions[key]["forwardauth.address"])
		if err != nil {
			continue
		}
		server, err := c.Server(s.Target, address.Hostname())
		port := PortOf(address)
		if err != nil || port == 0 {
			continue
		}
		if c.AuthPorts[server.Target] == nil {
			c.AuthPorts[server.Target] = map[string][]int32{}
		}
		ports := c.AuthPorts[server.Target]
		if !slices.Contains(ports[server.Service], port) {
			ports[server.Service] = append(ports[server.Service], port)
			slices.Sort(ports[server.Service])
		}
	}
}

// PortOf returns the port of a forwardAuth address, or 0 if the port is invalid.
func PortOf(address *url.URL) int32 {
	fallback := "80"
	if address.Scheme == "https" {
		fallback = "443"
	}
	port, err := strconv.ParseUint(cmp.Or(address.Port(), fallback), 10, 16)
	if err != nil {
		return 0
	}
	return int32(port)
}

// ErrNoServer means that no stack has a service with a name.
var ErrNoServer = errors.New("no service on Traefik's networks has that name")

// Server returns the service that a host in a middleware of a target means. That target's services take precedence. The
// error does not quote the host.
func (c *Commit) Server(target, host string) (Server, error) {
	servers := c.Servers[strings.ToLower(host)]
	if i := slices.IndexFunc(servers, func(s Server) bool { return s.Target == target }); i >= 0 {
		return servers[i], nil
	}
	switch len(servers) {
	case 0:
		return Server{}, ErrNoServer
	case 1:
		return servers[0], nil
	}
	return Server{}, fmt.Errorf("services in both %s and %s have that name", servers[0].Target, servers[1].Target)
}

// Concerns reports whether a stack could be translated differently with the commit than without it.
func (c *Commit) Concerns(s Stack) bool {
	hasSettings := len(c.Definitions) > 0 || c.NeedsEnable || cmp.Or(c.Unread, c.Local, c.NeedsClientCertificates, c.Unknown) != ""
	return (s.HasLabels && hasSettings) || len(c.AuthPorts[s.Target]) > 0
}

// shared returns the commit's definition of a key, or the zero value. The error completes a sentence about the definition.
func (r *Reader) shared(key string) (Definition, error) {
	all := r.Commit.Definitions[key]
	if len(all) == 0 {
		return Definition{}, nil
	}
	if r.OnSecrets != nil {
		r.OnSecrets(all[0].Secrets)
	}
	if len(all) > 1 {
		return all[0], fmt.Errorf("has different definitions in %s and %s; make them equal, or rename one", all[0].Target, all[1].Target)
	}
	return all[0], nil
}
