package doctor

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/distro"
	"github.com/musterhq/muster/cmd/muster/internal/host/firewall"
)

// Kernel describes the running kernel.
type Kernel struct {
	Release string
	// Options are the build options without the CONFIG_ prefix: "y", or "m" for a module. Nil if unknown.
	Options map[string]string
	// Modules are the available modules, loaded or not.
	Modules map[string]bool
	// Installed is true if Modules includes all installed modules.
	Installed bool
	// Snapshotter is the node's containerd snapshotter, or empty for overlayfs.
	Snapshotter string
	// BesideDocker is true if the agent has to add rules to Docker's FORWARD chain.
	BesideDocker bool
	// NoWireGuard is why the node cannot run WireGuard. It is nil if the node uses another overlay.
	NoWireGuard error
	// Distro selects the advice.
	Distro distro.Family
}

// feature is a kernel module and its build option.
type feature struct{ module, option string }

var (
	// needed by every node.
	needed = []feature{
		{"bridge", "BRIDGE"}, {"veth", "VETH"}, {"vxlan", "VXLAN"},
		{"nf_tables", "NF_TABLES"}, {"nf_conntrack", "NF_CONNTRACK"}, {"nft_masq", "NFT_MASQ"},
		// Network policies use these.
		{"nft_ct", "NFT_CT"}, {"nft_fib_ipv4", "NFT_FIB_IPV4"}, {"nft_reject_ipv4", "NFT_REJECT_IPV4"},
	}
	byOverlayFS = []feature{{"overlay", "OVERLAY_FS"}}
	// The rules in Docker's FORWARD chain use these extensions of iptables.
	byForwardRules = []feature{{"xt_conntrack", "NETFILTER_XT_MATCH_CONNTRACK"}, {"xt_mark", "NETFILTER_XT_MARK"}}
	// The service proxy needs one of these sets.
	byIPVS     = []feature{{"ip_vs", "IP_VS"}, {"ip_vs_rr", "IP_VS_RR"}}
	byNFTables = []feature{{"nft_nat", "NFT_NAT"}, {"nft_numgen", "NFT_NUMGEN"}}
)

func (k Kernel) missing(features []feature) (out []string) {
	for _, f := range features {
		if !k.Modules[f.module] && k.Options[f.option] != "y" {
			out = append(out, f.module)
		}
	}
	return out
}

// disabled returns those of some build options without a module that are known to be off.
func (k Kernel) disabled(options ...string) (out []string) {
	for _, option := range options {
		if k.Options != nil && k.Options[option] == "" {
			out = append(out, "CONFIG_"+option)
		}
	}
	return out
}

func evaluateKernel(k Kernel) Finding {
	missing := k.missing(needed)
	if k.Snapshotter == "" || k.Snapshotter == "overlayfs" {
		missing = append(k.missing(byOverlayFS), missing...)
	}
	if len(k.missing(byIPVS)) > 0 {
		missing = append(missing, k.missing(byNFTables)...)
	}
	if k.BesideDocker {
		missing = append(missing, k.missing(byForwardRules)...)
	}
	missing = append(missing, k.disabled("NF_TABLES_BRIDGE", "IP_MULTIPLE_TABLES")...)
	if k.Options["NFT_BRIDGE_META"] == "m" { // Such a kernel uses the module for all rules on a bridge.
		missing = append(missing, k.missing([]feature{{"nft_meta_bridge", "NFT_BRIDGE_META"}})...)
	}
	if len(missing) == 0 && k.NoWireGuard != nil {
		return Finding{Status: Warning, Detail: "Pod traffic cannot be encrypted, because " + k.NoWireGuard.Error() + ".",
			Remedy: "To create a cluster without encryption, set `overlay: vxlan` in muster.yaml."}
	}
	if len(missing) == 0 {
		return passed("Linux " + k.Release + " has all required features.")
	}
	names := strings.Join(missing, ", ")
	if k.Options == nil && !k.Installed {
		return Finding{Status: Warning, Detail: fmt.Sprintf("Cannot determine whether Linux %s has %s.", k.Release, names),
			Remedy: "If the kernel was upgraded, reboot the machine."}
	}
	remedy := "Use a kernel that has these modules."
	if command := k.Distro.InstallModules(k.Release); command != "" {
		remedy = lines("Install the remaining kernel modules:", "  "+command, "or use another kernel.")
	}
	return Finding{Status: Failed, Detail: fmt.Sprintf("Linux %s lacks %s.", k.Release, names),
		Remedy: remedy + " If the kernel was upgraded, reboot the machine."}
}

func readKernel(c Config, firewalls Reading[firewall.Plan]) Reading[Kernel] {
	return func(ctx context.Context) (Kernel, error) {
		var name unix.Utsname
		if err := unix.Uname(&name); err != nil {
			return Kernel{}, err
		}
		k := kernelAt("/", unix.ByteSliceToString(name.Release[:]))
		k.Snapshotter = c.Snapshotter
		if c.Firewall.UsesWireGuard() {
			k.NoWireGuard = wireguard.CheckAvailable()
		}
		k.Distro = distro.This()
		plan, _ := firewalls(ctx) // The firewall check reports the error.
		k.BesideDocker = len(plan.Docker) > 0
		return k, nil
	}
}

// kernelAt reads the kernel's configuration and modules from the files below root. Any file may be missing.
func kernelAt(root, release string) Kernel {
	k := Kernel{Release: release, Modules: map[string]bool{}}
	installed := filepath.Join(root, "lib/modules", release)
	for _, file := range []string{filepath.Join(root, "proc/config.gz"), filepath.Join(root, "boot/config-"+release), filepath.Join(installed, "config")} {
		k.Options = readOptions(file)
		if k.Options != nil {
			break
		}
	}
	for _, file := range []string{"modules.dep", "modules.builtin"} {
		content, err := os.ReadFile(filepath.Join(installed, file))
		if err != nil {
			continue
		}
		k.Installed = true
		for line := range strings.Lines(string(content)) {
			module, _, _ := strings.Cut(filepath.Base(strings.SplitN(line, ":", 2)[0]), ".ko")
			k.Modules[strings.ReplaceAll(module, "-", "_")] = true
		}
	}
	loaded, _ := os.ReadDir(filepath.Join(root, "sys/module"))
	for _, module := range loaded {
		k.Modules[module.Name()] = true
	}
	return k
}

// readOptions returns nil when the file cannot be read.
func readOptions(file string) map[string]string {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil
	}
	var text io.Reader = bytes.NewReader(content)
	if strings.HasSuffix(file, ".gz") {
		if text, err = gzip.NewReader(text); err != nil {
			return nil
		}
	}
	out := map[string]string{}
	for sc := bufio.NewScanner(text); sc.Scan(); {
		if name, value, ok := strings.Cut(strings.TrimPrefix(sc.Text(), "CONFIG_"), "="); ok {
			out[name] = value
		}
	}
	return out
}

// Cgroups describes the machine's cgroup version and controllers.
type Cgroups = node.Cgroups

func evaluateCgroups(c Cgroups) Finding {
	if c.Version == 0 {
		return Finding{Status: Failed, Detail: "No cgroups are mounted at /sys/fs/cgroup.", Remedy: "Boot the machine with systemd, or mount them: mount -t cgroup2 none /sys/fs/cgroup"}
	}
	missing := slices.DeleteFunc([]string{"cpu", "memory", "pids"}, func(name string) bool { return slices.Contains(c.Controllers, name) })
	if len(missing) == 0 {
		return passed(fmt.Sprintf("Version %d, with cpu, memory and pids.", c.Version))
	}
	f := Finding{Status: Failed, Detail: fmt.Sprintf("Version %d lacks %s: resource limits cannot be enforced.", c.Version, strings.Join(missing, ", ")),
		Remedy: "Use a kernel that has the missing controllers."}
	if slices.Contains(missing, "memory") {
		f.Remedy = "Add " + node.EnableMemoryCgroup + "."
	}
	return f
}

func readCgroups(context.Context) (Cgroups, error) { return node.ReadCgroups() }
