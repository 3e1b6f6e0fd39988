package traefik

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
)

// proxy is a Traefik service of the project.
type proxy struct {
	Service
	// static is the configuration that Traefik reads at startup, and dynamic that of its file provider.
	static, dynamic settings
	// needsEnable is true if labels apply only with traefik.enable=true.
	needsEnable bool
	// doubts are warnings about settings that were not read.
	doubts []string
}

// newProxy reads a service's configuration. As in Traefik, only the first of a file, flags and variables applies.
func newProxy(s Service, config Config) *proxy {
	p := &proxy{Service: s, dynamic: settings{}}
	files := filesystemOf(s, config)
	flags := flagsOf(s)
	file := p.readStatic(files, flags.get("configfile"))
	delete(flags, "configfile")
	names := []string{"configuration file", "flags", "variables"}
	var chosen string
	for i, source := range []settings{file, flags, variablesOf(s)} {
		for _, provider := range []string{"docker", "swarm"} {
			p.needsEnable = p.needsEnable || isFalse(source.get("providers."+provider+".exposedbydefault"))
		}
		if len(p.static) == 0 {
			p.static = source
			chosen = names[i]
		} else if source.enables("entrypoints") {
			p.doubts = append(p.doubts, fmt.Sprintf("the entry points in Traefik's %s have no effect, "+
				"because Traefik reads only its %s; move them there", names[i], chosen))
		}
	}
	p.readDynamic(files)
	return p
}

func flagsOf(s Service) settings {
	flags := settings{}
	var words []string
	for _, argument := range slices.Concat(s.Entrypoint, s.Command) {
		words = append(words, strings.Fields(strings.ReplaceAll(argument, ", ", ","))...) // The argument can be a shell's script.
	}
	for i, word := range words {
		if !strings.HasPrefix(word, "--") {
			continue
		}
		key, value, hasValue := strings.Cut(word[2:], "=")
		key = strings.ToLower(key)
		switch {
		case hasValue:
		case i+1 < len(words) && !strings.HasPrefix(words[i+1], "-") && words[i+1] != `\`:
			value = words[i+1]
		default:
			value = "true"
		}
		if strings.HasSuffix(key, ".middlewares") { // A repeated flag extends a list.
			value = flags.get(key) + "," + value
		}
		flags.set(key, strings.Trim(value, `"'`), s.At.At("command"))
	}
	return flags
}

func variablesOf(s Service) settings {
	variables := settings{}
	for name, value := range s.Environment.ToMapping() {
		if key, ok := strings.CutPrefix(name, "TRAEFIK_"); ok {
			variables.set(strings.ReplaceAll(key, "_", "."), value, s.At.At("environment", name))
		}
	}
	return variables
}

// absolute resolves a path in the container.
func (p *proxy) absolute(name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return path.Join("/", p.WorkingDir, name)
}

// readStatic returns the settings of the first configuration file that Traefik would find, or nil. named can be empty.
func (p *proxy) readStatic(files filesystem, named string) settings {
	var candidates []string
	if named != "" {
		candidates = append(candidates, named)
	}
	variables := p.Environment.ToMapping()
	home := cmp.Or(variables["HOME"], "/root")
	for _, directory := range []string{"/etc/traefik", variables["XDG_CONFIG_HOME"], home + "/.config", "."} {
		for _, extension := range extensions {
			candidates = append(candidates, directory+"/traefik"+extension)
		}
	}
	var unread error
	for _, name := range candidates {
		found, err := files.read(p.absolute(name), p.At)
		switch {
		case err == nil && (unread == nil || named == ""):
			return found
		case !errors.Is(err, fs.ErrNotExist):
			unread = cmp.Or(unread, err)
		case name == named:
			unread = fmt.Errorf("no mount has %s", name)
		}
	}
	p.doubt(unread)
	return nil
}

func (p *proxy) readDynamic(files filesystem) {
	var names []string
	if directory := p.static.get("providers.file.directory"); directory != "" {
		var err error
		names, err = files.list(p.absolute(directory))
		p.doubt(err)
	} else if name := p.static.get("providers.file.filename"); name != "" {
		names = []string{p.absolute(name)}
	}
	for _, name := range names {
		found, err := files.read(name, p.At)
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("no mount has %s", name)
		}
		p.doubt(err)
		maps.Copy(p.dynamic, found)
	}
}

// doubt records why a file was not read. err can be nil.
func (p *proxy) doubt(err error) {
	if err != nil {
		p.doubts = append(p.doubts, fmt.Sprintf("Traefik's configuration cannot be read (%v), so the routers lack any HTTPS "+
			"and middlewares that it gives them; mount the file from the project's directory, or use labels", err))
	}
}

// checkProxy reports the settings of Traefik that concern all routers, and that the ingress lacks.
func (r *Reader) checkProxy(p *proxy) {
	for _, doubt := range p.doubts {
		r.Warn(p.At, "%s", doubt)
	}
	if len(p.Ports) > 0 && !slices.ContainsFunc(p.Ports, isOnAllAddresses) {
		r.Reject(p.At.At("ports"), "Traefik listens only on %s, but the ingress would serve its routers on all addresses; "+
			"if you want that, remove the service from the file", p.Ports[0].HostIP)
	}
	if p.dynamic.enables("tls.options.default.clientauth") {
		r.Reject(p.At, "the routers would be served without the client certificates of Traefik's default TLS options; write an Ingress")
	}
	for _, protocol := range []string{"http", "tcp", "udp"} {
		for _, name := range p.dynamic.section(protocol + ".routers").names() {
			r.Warn(p.At, "the router %s in Traefik's files is not served; move it to a service's labels, or write an Ingress", name)
		}
	}
}

// issuer returns the ACME issuer that replaces a certificate resolver, or "" if there is no resolver.
func (r *Reader) issuer(resolver string) string {
	if resolver == "" {
		return ""
	}
	resolver = strings.ToLower(resolver)
	server := resolver // Without Traefik's configuration, only the name hints at the CA.
	for _, p := range r.proxies {
		acme := p.static.section("certificatesresolvers." + resolver + ".acme")
		if len(acme) == 0 {
			continue
		}
		server = acme.get("caserver")
		hasOtherCA := server != "" && !strings.Contains(server, "letsencrypt.org")
		if !r.HasIssuer && (hasOtherCA || acme.enables("dnschallenge")) {
			r.Warn(p.At, "the resolver %s is replaced with Let's Encrypt's HTTP challenge; "+
				"for another CA or the DNS challenge, configure an issuer and name it in x-muster.issuer", resolver)
		}
	}
	if strings.Contains(server, "staging") {
		return "letsencrypt-staging"
	}
	return "letsencrypt"
}
