package node

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/containerd/cgroups/v3"
)

const cgroupRoot = "/sys/fs/cgroup"

// EnableMemoryCgroup says how to enable the memory controller, which Raspberry Pi OS disables.
const EnableMemoryCgroup = "cgroup_enable=memory to the kernel command line (on a Raspberry Pi: /boot/firmware/cmdline.txt), and reboot"

// Cgroups describes the machine's cgroup version and controllers.
type Cgroups struct {
	Version     int // 0 for none
	Controllers []string
}

// ReadCgroups inspects the cgroups that are mounted at their usual place.
func ReadCgroups() (Cgroups, error) {
	switch cgroups.Mode() {
	case cgroups.Unavailable:
		return Cgroups{}, nil
	case cgroups.Unified:
		content, err := os.ReadFile(filepath.Join(cgroupRoot, "cgroup.controllers"))
		return Cgroups{Version: 2, Controllers: strings.Fields(string(content))}, err
	}
	c := Cgroups{Version: 1}
	controllers, err := os.ReadDir(cgroupRoot)
	for _, controller := range controllers {
		c.Controllers = append(c.Controllers, controller.Name())
	}
	return c, err
}
