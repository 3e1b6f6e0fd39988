package doctor

import (
	"context"
	"os/exec"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/layout"
)

// readPendingVersion is nil unless the package manager has installed a version that is not in use yet.
func readPendingVersion(l layout.Layout) Reading[string] {
	version := l.Wanted()
	if version == "" {
		return nil
	}
	return func(context.Context) (string, error) { return l.Binary(version), nil }
}

func evaluatePendingVersion(program string) Finding {
	return Finding{
		Status: Warning, Detail: program + " is installed, but not in use yet.",
		Remedy: lines("`muster upgrade status` or `journalctl -u muster-upgrade` shows what the upgrade is waiting for.",
			"To switch immediately, run this command and restart Muster's service:", "  ln -sfn "+program+" /usr/bin/muster"),
	}
}

// readStoppedUpgrader is nil unless systemd runs Muster, and has an upgrader that it does not run.
func readStoppedUpgrader() Reading[string] {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	systemctl := func(args string) *exec.Cmd { return exec.CommandContext(ctx, "systemctl", strings.Fields(args)...) }
	if systemctl("is-active muster muster-server muster-agent").Run() != nil || systemctl("cat muster-upgrade").Run() != nil {
		return nil
	}
	out, _ := systemctl("is-active muster-upgrade").Output() // The exit status repeats the output.
	state := strings.TrimSpace(string(out))
	if state != "inactive" && state != "failed" && state != "activating" { // An upgrader that keeps exiting is activating.
		return nil
	}
	return func(context.Context) (string, error) { return state, nil }
}

func evaluateStoppedUpgrader(state string) Finding {
	return Finding{
		Status: Warning, Detail: "muster-upgrade.service is not running (" + state + "), so an upgrade would wait for this machine.",
		Remedy: "Start it: systemctl start muster-upgrade. If it exits again, check its log: journalctl -u muster-upgrade",
	}
}
