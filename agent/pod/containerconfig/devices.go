package containerconfig

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/pod/env"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume"
)

// blockDevices returns the devices of a container's raw block volumes.
func (b *Builder) blockDevices(pod *corev1.Pod, c *corev1.Container) ([]runtime.Device, error) {
	var devices []runtime.Device
	for _, d := range c.VolumeDevices {
		host, ok := b.Env.VolumePath(d.Name)
		if !ok {
			return nil, fmt.Errorf("cannot find volume %q to pass into container %q", d.Name, c.Name)
		}
		permissions := "rwm"
		if volume.IsReadOnly(pod, d.Name) {
			permissions = "r"
		}
		devices = append(devices, runtime.Device{HostPath: host, Path: d.DevicePath, Permissions: permissions})
	}
	return devices, nil
}

// addDevices adds the devices of device plugins and ResourceClaims.
func (b *Builder) addDevices(ctx context.Context, pod *corev1.Pod, c *corev1.Container, vars *env.Variables,
	cfg *runtime.ContainerConfig) error {
	for _, provider := range b.Devices {
		all, err := provider.Edits(ctx, pod, c)
		if err != nil {
			return err
		}
		for _, edits := range all {
			if err := applyEdits(edits, vars, cfg); err != nil {
				return err
			}
		}
	}
	return nil
}

// applyEdits never replaces a value, so the pod's spec takes precedence over a plugin, as in kubelet.
func applyEdits(edits device.Edits, vars *env.Variables, cfg *runtime.ContainerConfig) error {
	for _, name := range slices.Sorted(maps.Keys(edits.Env)) {
		if _, ok := vars.Lookup(name); ok {
			continue
		}
		if err := vars.Put(name, edits.Env[name]); err != nil {
			return err
		}
	}
	for key, value := range edits.Annotations {
		if _, ok := cfg.Annotations[key]; !ok {
			cfg.Annotations[key] = value
		}
	}
	cfg.Mounts = appendNew(cfg.Mounts, edits.Mounts, func(m runtime.Mount) string { return m.Container })
	cfg.Devices = appendNew(cfg.Devices, edits.Devices, func(d runtime.Device) string { return d.Path })
	cfg.CDIDevices = appendNew(cfg.CDIDevices, edits.CDIDevices, func(name string) string { return name })
	return nil
}

// appendNew appends the items whose keys are not in the list yet.
func appendNew[T any](list, items []T, key func(T) string) []T {
	for _, item := range items {
		if !slices.ContainsFunc(list, func(other T) bool { return key(other) == key(item) }) {
			list = append(list, item)
		}
	}
	return list
}
