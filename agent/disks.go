package agent

import (
	"context"
	"strings"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/diskhealth"
	"github.com/musterhq/muster/internal/model/nodefault"
)

// holdsVolumes names the volumes directory to the monitor of the disks.
const holdsVolumes = "the local volumes"

// newDiskMonitor returns the monitor of the disks that pods depend on.
func newDiskMonitor(c *Config) *diskhealth.Monitor {
	return diskhealth.New(c.DiskTester, c.Logger.With("component", "disks"),
		diskhealth.At(c.DataDir, "the agent's data"),
		diskhealth.At(VolumesDir(c.DataDir), holdsVolumes),
		diskhealth.Directory{Holds: "containerd's images", Path: imageDir(c.Runtime)})
}

// imageDir asks the runtime for its directory until it has responded once. On a failed disk, it may not respond again.
func imageDir(images runtime.Images) func(context.Context) string {
	var path string
	return func(ctx context.Context) string {
		if path != "" {
			return path
		}
		ctx, cancel := context.WithTimeout(ctx, checkTimeout)
		defer cancel()
		if disk, err := images.ImageDisk(ctx); err == nil {
			path = disk.Path
		}
		return path
	}
}

// testDisks runs until ctx ends.
func (a *Agent) testDisks(ctx context.Context) error {
	if a.cfg.DiskTester != nil {
		a.disks.Run(ctx)
	}
	return nil
}

// diskFault returns the condition DiskFailed.
func diskFault(disks *diskhealth.Monitor) nodefault.Fault {
	failures := disks.Failures()
	if len(failures) == 0 {
		return nodefault.Fault{}
	}
	var messages []string
	for _, f := range failures {
		messages = append(messages, f.Error())
	}
	return nodefault.Fault{Reason: failures[0].Reason(), Message: strings.Join(messages, "; ")}
}
