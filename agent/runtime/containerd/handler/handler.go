// Package handler finds the RuntimeClass handlers of a node: OCI runtimes that run under containerd's runc
// shim. Muster does not use containerd's CRI plugin, but reads that plugin's runtimes, because installers such
// as NVIDIA's toolkit register them there.
package handler

import (
	"cmp"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"

	"github.com/musterhq/muster/agent/runtime/containerd/daemonconfig"
)

// DefaultConfig is containerd's configuration file, unless its command line names another.
const DefaultConfig = "/etc/containerd/config.toml"

// runc is the handler that every node has.
const runc = "runc"

// unnamed is the name that containerd gives to the runtime in its table default_runtime.
const unnamed = "default"

// onPath maps handlers that need no configuration to their binaries.
var onPath = map[string]string{"crun": "crun", "nvidia": "nvidia-container-runtime"}

// Handler is an OCI runtime with its options. The zero value is runc.
type Handler struct {
	// Binary is empty for the runc on containerd's PATH.
	Binary string `json:"binary,omitempty"`
	// Root is the runtime's state directory; empty for the shim's default.
	Root         string `json:"root,omitempty"`
	NoPivotRoot  bool   `json:"noPivotRoot,omitempty"`
	NoNewKeyring bool   `json:"noNewKeyring,omitempty"`
	// NoHostDevices withholds the host's devices from privileged containers.
	NoHostDevices bool `json:"noHostDevices,omitempty"`
	// OwnDevices makes a container's user and group the owners of its added device nodes.
	OwnDevices bool `json:"ownDevices,omitempty"`
}

// Command returns the binary's path, or a name to look up on the PATH.
func (h Handler) Command() string { return cmp.Or(h.Binary, runc) }

// Set is a node's handlers, as configured at one moment.
type Set struct {
	path string
	settings
	unreadable error
	// namesSandbox is true if the configuration is unreadable, and mentions a sandbox.
	namesSandbox bool
}

// Read reads containerd's configuration file. Get reports errors.
func Read(path string) Set {
	s := Set{path: path}
	text, err := daemonconfig.Decode(path, criPlugins, &s.settings)
	if err != nil {
		return Set{path: path, unreadable: err, namesSandbox: sandboxName.Match(text)}
	}
	if c := &s.Containerd; c.Unnamed.Type != "" {
		runtimes := map[string]ociRuntime{}
		maps.Copy(runtimes, c.Runtimes)
		runtimes[unnamed] = c.Unnamed
		c.Default, c.Runtimes = unnamed, runtimes
	}
	return s
}

// Get returns a handler by name; the empty name is the default. If "" or "runc" is unusable, it falls back to
// plain runc, with the cause in ignored. A sandbox has no fallback, because its pods would lose their isolation.
func (s Set) Get(name string) (h Handler, ignored, err error) {
	resolved := cmp.Or(name, s.Containerd.Default, runc)
	h, err = s.find(resolved)
	switch {
	case err == nil:
		return h, nil, nil
	case name == "" && s.isSandbox(resolved), name == "" && s.namesSandbox:
		return h, nil, fmt.Errorf("failed to get sandbox runtime: containerd's default runtime cannot be used, and runc would isolate "+
			"the pod less: %w; change the default runtime in %s, or give the pod a RuntimeClass", err, s.path)
	case name == "", name == runc && !s.isSandbox(runc):
		return Handler{OwnDevices: s.OwnDevices}, err, nil
	}
	// The message begins like that of containerd's CRI plugin, which users search for.
	return h, nil, fmt.Errorf("failed to get sandbox runtime: no runtime for %q is configured: %w; this node's handlers are %s",
		name, err, cmp.Or(strings.Join(s.Names(), ", "), "none"))
}

func (s Set) isSandbox(name string) bool { return s.Containerd.Runtimes[name].mayBeSandbox(name) }

// Names lists the usable handlers, sorted.
func (s Set) Names() []string {
	names := slices.Concat([]string{runc}, slices.Collect(maps.Keys(s.Containerd.Runtimes)), slices.Collect(maps.Keys(onPath)))
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		_, err := s.find(name)
		return name == "" || (err != nil && (name != runc || s.isSandbox(runc)))
	})
}

func (s Set) find(name string) (Handler, error) {
	r, configured := s.Containerd.Runtimes[name]
	h := Handler{
		Binary: r.Options.BinaryName, Root: r.Options.Root, OwnDevices: s.OwnDevices,
		NoPivotRoot: r.Options.NoPivotRoot, NoNewKeyring: r.Options.NoNewKeyring, NoHostDevices: r.NoHostDevices,
	}
	switch {
	case s.unreadable != nil:
		return h, s.unreadable
	case r.Shim != "" || !slices.Contains(runcTypes, r.Type):
		return h, fmt.Errorf("runtime %s needs the shim %s, but Muster supports only OCI runtimes under io.containerd.runc.v2, not gVisor or Kata Containers", name, cmp.Or(r.Shim, r.Type))
	case !configured && onPath[name] != "":
		h.Binary = onPath[name]
	case !configured && name != runc:
		return h, fmt.Errorf("%s defines no runtime %s", s.path, name)
	}
	if h.Binary == "" {
		return h, nil
	}
	var err error
	if h.Binary, err = exec.LookPath(h.Binary); err != nil {
		return h, fmt.Errorf("the binary of runtime %s is not installed: %w", name, err)
	}
	return h, nil
}
