package doctor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/containerd/v2/pkg/cap"
	"golang.org/x/sys/unix"
)

// Unit is the systemd service that runs this machine's node.
type Unit struct {
	// Name is empty if no service runs a node.
	Name string
	// File is the path of the unit file.
	File string
	// Settings are those that systemd has loaded, including drop-ins, as `systemctl show` prints them.
	Settings map[string]string
	// PrivateMounts is true if the process is not in the machine's mount namespace.
	PrivateMounts bool
	// Restricted is true if the process lacks CAP_MKNOD, as under the units of release 324d21b.
	Restricted bool
	// FileOutdated is true if the unit file has the sandbox of that release.
	FileOutdated bool
}

// updateUnit is a sed script that gives a node's unit file of release 324d21b the current
// settings. Editing the file keeps an administrator's changes, and the next package replaces it.
const updateUnit = `/^(DevicePolicy|MemoryDenyWriteExecute|Restrict(AddressFamilies|Namespaces))=/d; s/ (@debug|CAP_IPC_LOCK|CAP_MKNOD)//g; ` +
	`s,^ExecStart=,EnvironmentFile=-/etc/muster/environment\n&,`

const unitProperties = "Id,MainPID,FragmentPath,LoadState,NeedDaemonReload," +
	"CapabilityBoundingSet,RestrictAddressFamilies,RestrictNamespaces,SystemCallFilter"

// readUnit is nil on a machine without systemd.
func readUnit() Reading[Unit] {
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return nil
	}
	return func(ctx context.Context) (Unit, error) {
		out, err := exec.CommandContext(ctx, "systemctl", "show", "--property="+unitProperties, "*.service").Output()
		if err != nil {
			return Unit{}, fmt.Errorf("systemctl show: %w", err)
		}
		for service := range strings.SplitSeq(string(out), "\n\n") {
			settings := map[string]string{}
			for line := range strings.Lines(service) {
				key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
				settings[key] = value
			}
			if runsNode(settings["Id"], settings["MainPID"]) {
				return inspectUnit(settings)
			}
		}
		return Unit{}, nil
	}
}

// runsNode also recognizes a copy of the package's unit under another name.
func runsNode(service, pid string) bool {
	cmdline, err := os.ReadFile("/proc/" + pid + "/cmdline")
	if err != nil {
		return false
	}
	args := strings.Split(string(cmdline), "\x00")
	return service == "muster.service" || service == "muster-agent.service" ||
		(len(args) > 1 && filepath.Base(args[0]) == "muster" && (args[1] == "start" || args[1] == "agent"))
}

// inspectUnit examines the process as well as the file, because a process keeps its sandbox when
// the file changes. It compares with PID 1, because the whole machine may be a container.
func inspectUnit(settings map[string]string) (Unit, error) {
	node, err := readSandbox(settings["MainPID"])
	if err != nil {
		return Unit{}, err
	}
	machine, err := readSandbox("1")
	if err != nil {
		return Unit{}, err
	}
	content, err := os.ReadFile(settings["FragmentPath"])
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // A service outlives its file.
		return Unit{}, err
	}
	return Unit{
		Name: strings.TrimSuffix(settings["Id"], ".service"), File: settings["FragmentPath"], Settings: settings,
		PrivateMounts: node.mountNamespace != machine.mountNamespace,
		Restricted:    machine.mknod && !node.mknod,
		FileOutdated:  bytes.Contains(content, []byte("\nRestrictNamespaces=ipc net uts\n")),
	}, nil
}

type sandbox struct {
	mountNamespace string
	mknod          bool
}

func readSandbox(pid string) (sandbox, error) {
	status, err := os.ReadFile("/proc/" + pid + "/status")
	if err != nil {
		return sandbox{}, err
	}
	sets, err := cap.ParseProcPIDStatus(bytes.NewReader(status))
	if err != nil {
		return sandbox{}, err
	}
	namespace, err := os.Readlink("/proc/" + pid + "/ns/mnt")
	return sandbox{namespace, sets[cap.Bounding]&(1<<unix.CAP_MKNOD) != 0}, err
}

// harmfulSettings describes the settings that are known to break a feature of the node.
func harmfulSettings(settings map[string]string) (found []string) {
	for _, need := range []struct{ setting, item, feature string }{
		{"CapabilityBoundingSet", "cap_mknod", "images with a device in a VOLUME"},
		{"RestrictAddressFamilies", "AF_PACKET", "IPv4 addresses of the load balancer pool"},
		{"RestrictNamespaces", "user", "pods with hostUsers: false"},
		{"SystemCallFilter", "ptrace", "pods with hostUsers: false"},
	} {
		if !allows(settings[need.setting], need.item) {
			found = append(found, fmt.Sprintf("%s denies %s, so %s fail.", need.setting, need.item, need.feature))
		}
	}
	return found
}

// allows evaluates an allow list, or a deny list that starts with "~".
func allows(list, item string) bool {
	if list == "" || list == "no" || list == "[unprintable]" {
		return true
	}
	items, deny := strings.CutPrefix(list, "~")
	return slices.Contains(strings.Fields(items), item) != deny
}

func evaluateUnit(u Unit) Finding {
	if u.Name == "" {
		return passed("No systemd service runs a node.")
	}
	service := u.Name + ".service"
	restart := "systemctl daemon-reload && systemctl restart " + u.Name
	run := func(command string) string {
		return lines("Run this command as root. Pods keep running:", "  "+command)
	}
	edit := lines("Remove these settings from the files that `systemctl cat "+u.Name+"` shows.", run(restart))
	outdated := lines(service+" runs with the outdated sandbox settings of an earlier release.",
		"Pods with hostUsers: false, IPv4 addresses of the load balancer pool and some CNI plugins fail.")
	harmful := harmfulSettings(u.Settings)
	switch {
	case u.PrivateMounts:
		return Finding{Status: Failed, Remedy: edit, Detail: lines(
			service+" runs in a separate mount namespace, so new pods cannot start.",
			"Settings such as PrivateTmp, ProtectHome, ProtectSystem and ReadWritePaths cause this.")}
	case u.Settings["LoadState"] == "masked":
		return Finding{Status: Warning, Detail: service + " is masked, so it cannot restart or be upgraded.", Remedy: run("systemctl unmask " + u.Name)}
	case u.FileOutdated:
		return Finding{Status: Warning, Detail: outdated, Remedy: run(fmt.Sprintf("sed -i -E '%s' %s && %s", updateUnit, u.File, restart))}
	case u.Restricted && (len(harmful) == 0 || u.Settings["NeedDaemonReload"] == "yes"):
		return Finding{Status: Warning, Detail: outdated, Remedy: run(restart)}
	case len(harmful) > 0:
		return Finding{Status: Warning, Detail: lines(service+" restricts the node's features.", lines(harmful...)), Remedy: edit}
	}
	return passed(service + " does not restrict the node's features by any setting known to be harmful.")
}
