package doctor

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/containerd/containerd/v2/pkg/cap"
	"golang.org/x/sys/unix"
)

// Unit is the systemd service that runs this machine's node.
type Unit struct {
	// Name is empty if none of the package's services runs a node.
	Name string
	// File is the path of the unit file.
	File string
	// Restricted is true if the process runs in the sandbox of the units of release 324d21b.
	Restricted bool
	// FileOutdated is true if a restart would put the process into that sandbox again.
	FileOutdated bool
}

// updateUnit is a sed script that gives a node's unit file of release 324d21b the current
// settings. Editing the file keeps an administrator's changes, and the next package replaces it.
const updateUnit = `/^(DevicePolicy|MemoryDenyWriteExecute|Restrict(AddressFamilies|Namespaces))=/d; s/ (@debug|CAP_IPC_LOCK|CAP_MKNOD)//g`

// readUnit is nil on a machine without systemd.
func readUnit() Reading[Unit] {
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return nil
	}
	return func(ctx context.Context) (Unit, error) {
		for _, name := range []string{"muster", "muster-agent"} {
			out, err := exec.CommandContext(ctx, "systemctl", "show", "--property=MainPID,FragmentPath", name+".service").Output()
			if err != nil {
				return Unit{}, fmt.Errorf("systemctl show %s: %w", name, err)
			}
			properties := map[string]string{}
			for line := range strings.Lines(string(out)) {
				key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
				properties[key] = value
			}
			if pid := properties["MainPID"]; pid != "0" {
				return inspectUnit(name, properties["FragmentPath"], pid)
			}
		}
		return Unit{}, nil
	}
}

// inspectUnit examines the process as well as the file, because a process keeps its sandbox when
// the file changes. Only the outdated units drop CAP_MKNOD.
func inspectUnit(name, file, pid string) (Unit, error) {
	status, err := os.ReadFile("/proc/" + pid + "/status")
	if err != nil {
		return Unit{}, err
	}
	sets, err := cap.ParseProcPIDStatus(bytes.NewReader(status))
	if err != nil {
		return Unit{}, err
	}
	content, err := os.ReadFile(file)
	return Unit{
		Name: name, File: file,
		Restricted:   sets[cap.Bounding]&(1<<unix.CAP_MKNOD) == 0,
		FileOutdated: bytes.Contains(content, []byte("\nRestrictNamespaces=ipc net uts\n")),
	}, err
}

func judgeUnit(u Unit) Finding {
	if u.Name == "" {
		return fine("Neither muster.service nor muster-agent.service is running.")
	}
	if !u.Restricted && !u.FileOutdated {
		return fine(u.Name + ".service does not restrict the node's features.")
	}
	command := "systemctl daemon-reload && systemctl restart " + u.Name
	if u.FileOutdated {
		command = fmt.Sprintf("sed -i -E '%s' %s && %s", updateUnit, u.File, command)
	}
	return Finding{
		Status: Warning,
		Detail: lines(u.Name+".service runs with the outdated sandbox settings of an earlier release.",
			"Pods with hostUsers: false, IPv4 addresses of the load balancer pool and some CNI plugins fail."),
		Remedy: lines("Run this command as root. Pods keep running:", "  "+command),
	}
}
