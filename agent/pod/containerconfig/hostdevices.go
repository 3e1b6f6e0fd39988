package containerconfig

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/finding"
)

// CheckHostDevices returns an error if the node lacks a device in the options of an unprivileged container.
func (b *Builder) CheckHostDevices(pod *corev1.Pod, c *corev1.Container) error {
	return b.addHostDevices(dockercompat.OptionsOf(pod.Annotations, c.Name), &runtime.ContainerConfig{})
}

// addHostDevices adds the devices in a container's options. It needs cfg.Privileged.
func (b *Builder) addHostDevices(options dockercompat.Options, cfg *runtime.ContainerConfig) error {
	for _, d := range options.Devices {
		target := cmp.Or(d.Path, d.HostPath)
		found, err := hasDevice(d.HostPath)
		switch {
		case err != nil:
			return fmt.Errorf("look up device %s: %w", d.HostPath, err)
		case found:
			cfg.Devices = append(cfg.Devices, runtime.Device{HostPath: d.HostPath, Path: target, Permissions: d.Permissions})
		case cfg.Privileged && target == d.HostPath: // As in Docker, the container has whichever devices exist.
		default:
			missing := finding.Finding{Code: finding.MissingDevice, Args: finding.Args{Key: d.HostPath}}
			return missing.Errorf("node %s has no device at %s: connect the device, load its driver, or correct the path",
				b.Node.Name, d.HostPath)
		}
	}
	for _, text := range options.DeviceRules {
		rule, err := dockercompat.ParseDeviceRule(text)
		if err != nil {
			return err
		}
		cfg.DeviceRules = append(cfg.DeviceRules, rule)
	}
	return nil
}

// hasDevice reports whether a path leads to a device node, or to a directory with a device node.
func hasDevice(path string) (found bool, err error) {
	resolved, err := filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	err = filepath.WalkDir(resolved, func(_ string, entry fs.DirEntry, err error) error {
		found = err == nil && entry.Type()&fs.ModeDevice != 0
		if found {
			return fs.SkipAll
		}
		return err
	})
	return found, err
}
