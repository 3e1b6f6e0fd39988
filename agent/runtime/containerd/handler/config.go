package handler

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// criPlugins names the plugin that holds the runtimes, in configuration versions 1, 2, and 3 or later.
var criPlugins = []string{"cri", "io.containerd.grpc.v1.cri", "io.containerd.cri.v1.runtime"}

// settings is the part of the CRI plugin's configuration that defines handlers.
type settings struct {
	OwnDevices bool `toml:"device_ownership_from_security_context"`
	Containerd struct {
		Default string `toml:"default_runtime_name"`
		// Unnamed is the deprecated form of a default runtime. It overrides Default.
		Unnamed  ociRuntime            `toml:"default_runtime"`
		Runtimes map[string]ociRuntime `toml:"runtimes"`
	} `toml:"containerd"`
}

type ociRuntime struct {
	Type          string `toml:"runtime_type"`
	Shim          string `toml:"runtime_path"`
	NoHostDevices bool   `toml:"privileged_without_host_devices"`
	Options       struct {
		BinaryName, Root          string
		NoPivotRoot, NoNewKeyring bool
	} `toml:"options"`
}

// runcTypes are the values of runtime_type that Muster runs under its shim.
var runcTypes = []string{"", "io.containerd.runc.v1", "io.containerd.runc.v2"}

// sandboxName matches gVisor and Kata Containers outside a comment.
var sandboxName = regexp.MustCompile(`(?m)^[^#\n]*(runsc|gvisor|kata)`)

// mayBeSandbox reports whether runc may isolate pods less than this runtime. That includes every unknown shim.
func (r ociRuntime) mayBeSandbox(name string) bool {
	knownType := slices.Contains(runcTypes, r.Type) || r.Type == "io.containerd.runtime.v1.linux"
	knownShim := r.Shim == "" || strings.Contains(filepath.Base(r.Shim), runc)
	return !knownType || !knownShim || sandboxName.MatchString(name+" "+filepath.Base(r.Options.BinaryName))
}
