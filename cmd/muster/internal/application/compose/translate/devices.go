package translate

import (
	"cmp"
	"path"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// addDevices translates the keys devices and device_cgroup_rules.
func (c *container) addDevices() {
	for _, device := range c.spec.Devices {
		c.addDevice(device)
	}
	if len(c.spec.DeviceCgroupRules) > 0 && !c.spec.Privileged { // A privileged container may use every device.
		c.docker.DeviceRules = c.spec.DeviceCgroupRules
	}
}

func (c *container) addDevice(device types.DeviceMapping) {
	at := c.at.At("devices", device.Source)
	if !path.IsAbs(device.Source) {
		c.reject(at, "the device %s is not an absolute path; name its files in /dev, or use gpus for an NVIDIA GPU", device.Source)
		return
	}
	added := dockercompat.Device{HostPath: path.Clean(device.Source), Permissions: device.Permissions}
	target := path.Clean(cmp.Or(device.Target, device.Source))
	if permissions().MatchString(target) { // The loader takes the second part of PATH:rw for a target.
		added.Permissions = target
	} else if target != added.HostPath {
		added.Path = target
	}
	c.docker.Devices = appendNew(c.docker.Devices, added)
	if !onEveryNode().MatchString(added.HostPath) {
		c.pin(at, added.HostPath)
		c.pod.writes = append(c.pod.writes, nil) // A serial port, for example, is not free for a second pod.
	}
}

var permissions = pattern(`^[rwm]{1,3}$`)
