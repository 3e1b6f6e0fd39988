package traefik

import (
	"bytes"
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
	// broken is the error of a file of the project that could protect the routers, or nil.
	broken error
	// isUnknown is true if the entry points could have other settings than static says.
	isUnknown bool
	// isUnread is true if Traefik has a configuration file, or a list of middlewares, that cannot be read.
	isUnread bool
	// guessed are the mounts of absolute paths from which a file of the repository was read.
	guessed []mount
}

// newProxy reads a service's configuration. As in Traefik, only the first of a file, flags and variables applies.
func newProxy(s Service, config Config) *proxy {
	p := &proxy{Service: s, dynamic: settings{}}
	files := filesystemOf(s, config)
	flags := flagsOf(s)
	named := flags.get("configfile")
	file, unread := p.readStatic(files, named)
	p.doubt(unread)
	if errors.As(unread, new(brokenError)) {
		p.broken = unread
	}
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
	// Flags that define the entry points show that the owner's Traefik finds no file in its default directories.
	mayHaveFile := unread != nil && (named != "" || !p.static.enables("entrypoints"))
	lacksSettings := !p.static.enables("entrypoints") && !p.static.enables("providers")
	p.isUnread = mayHaveFile || (config.LacksVariables && p.hasEmptyMiddleware())
	p.isUnknown = p.isUnread || lacksSettings
	p.readDynamic(files)
	return p
}

// hasEmptyMiddleware reports whether an entry point's list of middlewares has a gap, as an unset variable leaves it.
func (p *proxy) hasEmptyMiddleware() bool {
	for _, options := range p.static.sections("entrypoints") {
		list := options["http.middlewares"]
		if list != nil && slices.Contains(strings.Split(list.value, ","), "") {
			return true
		}
	}
	return false
}

// read returns the settings in a file of the container.
func (p *proxy) read(files filesystem, name string) (settings, error) {
	found, err := files.read(name, p.At)
	m, _ := files.locate(name) // read has returned the error.
	if err == nil && m.absolute != "" {
		m.target = name
		p.guessed = append(p.guessed, m)
	}
	return found, err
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
		if strings.HasSuffix(key, ".middlewares") && flags[key] != nil { // A repeated flag extends a list.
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
func (p *proxy) readStatic(files filesystem, named string) (_ settings, unread error) {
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
	for _, name := range candidates {
		found, err := p.read(files, p.absolute(name))
		switch {
		case err == nil && (unread == nil || named == ""):
			return found, nil
		case errors.As(err, new(brokenError)):
			return nil, err
		case !errors.Is(err, fs.ErrNotExist):
			unread = cmp.Or(unread, err)
		case name == named:
			unread = fmt.Errorf("no mount has %s", name)
		}
	}
	return nil, unread
}

func (p *proxy) readDynamic(files filesystem) {
	var names []string
	if directory := p.static.get("providers.file.directory"); directory != "" {
		var err error
		names, err = files.list(p.absolute(directory))
		p.doubtDynamic(err)
	} else if name := p.static.get("providers.file.filename"); name != "" {
		names = []string{p.absolute(name)}
	}
	for _, name := range names {
		found, err := p.read(files, name)
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("no mount has %s", name)
		}
		p.doubtDynamic(err)
		maps.Copy(p.dynamic, found)
	}
}

// doubtDynamic is doubt for the file provider. A router that names a missing definition is rejected anyway, so only the
// default TLS options could be lost unnoticed.
func (p *proxy) doubtDynamic(err error) {
	p.doubt(err)
	broken, isBroken := errors.AsType[brokenError](err)
	if isBroken && (broken.text == nil || bytes.Contains(bytes.ToLower(broken.text), []byte("clientauth"))) {
		p.broken = cmp.Or(p.broken, err)
	}
}

// doubt records why a file was not read. err can be nil.
func (p *proxy) doubt(err error) {
	if err != nil {
		p.doubts = append(p.doubts, fmt.Sprintf("Traefik's configuration cannot be read (%v), so the routers lack any HTTPS "+
			"and middlewares that it gives them; mount the file from the project's directory, or use labels", err))
	}
}

// isLocal reports whether Traefik publishes its ports only on some addresses.
func (p *proxy) isLocal() bool {
	return len(p.Ports) > 0 && !slices.ContainsFunc(p.Ports, isOnAllAddresses)
}

func (p *proxy) needsClientCertificates() bool {
	return p.dynamic.enables("tls.options.default.clientauth")
}

// fileRouters returns the names of the file provider's routers.
func (p *proxy) fileRouters() (names []string) {
	for _, protocol := range []string{"http", "tcp", "udp"} {
		names = append(names, p.dynamic.section(protocol+".routers").names()...)
	}
	return names
}

// ignoresLabels reports whether Traefik certainly has only other providers than Docker.
func (p *proxy) ignoresLabels() bool {
	providers := p.static.section("providers").names()
	readsLabels := slices.Contains(providers, "docker") || slices.Contains(providers, "swarm")
	return !p.isUnknown && p.broken == nil && len(providers) > 0 && !readsLabels
}
