// Package localdisk implements PersistentVolumes with the source `local`. The path is a directory or a block
// device. A pod gets either the raw device or the file system on the device.
package localdisk

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/bind"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/mounted"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// The attributes of a volume.
const (
	fsTypeAttribute = "fsType"
	rawAttribute    = "raw"
)

// Volume describes a local source. raw is true for the volume mode Block.
func Volume(source *corev1.LocalVolumeSource, raw bool) driver.Volume {
	v := driver.Volume{Handle: source.Path}
	switch {
	case raw:
		v.Attributes = map[string]string{rawAttribute: "true"}
	case source.FSType != nil:
		v.Attributes = map[string]string{fsTypeAttribute: *source.FSType}
	}
	return v
}

// IsRaw reports whether pods get the volume as a block device.
func IsRaw(v driver.Volume) bool { return v.Attributes[rawAttribute] != "" }

// Driver mounts a device's file system once, at the staging path, and from there treats it as a directory.
type Driver struct{ directory.Existing }

func isDevice(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().Type() == fs.ModeDevice
}

// Stage implements driver.Driver.
func (d Driver) Stage(ctx context.Context, v driver.Volume, staging string) error {
	device := isDevice(v.Handle)
	switch {
	case IsRaw(v) && !device:
		return fmt.Errorf("there is no block device at %q, which volumeMode Block requires", v.Handle)
	case IsRaw(v):
		return nil
	case device:
		return mountDevice(ctx, v, staging)
	}
	return d.Existing.Stage(ctx, v, staging)
}

// Publish implements driver.Driver.
func (d Driver) Publish(ctx context.Context, v driver.Volume, staging, target string) error {
	if IsRaw(v) { // The container's device cgroup enforces readOnly.
		return bind.Place(v.Handle, target, nil)
	}
	if isDevice(v.Handle) { // The staging mount has the mount options.
		v = driver.Volume{Handle: staging, ReadOnly: v.ReadOnly}
	}
	return d.Existing.Publish(ctx, v, staging, target)
}

// Unstage implements driver.Driver. It also works if the device has disappeared.
func (Driver) Unstage(_ context.Context, _ driver.Volume, staging string) error {
	return safedir.Remove(staging)
}

// Measure implements driver.Driver. A raw device has only a capacity.
func (d Driver) Measure(ctx context.Context, v driver.Volume, target string) (driver.Usage, error) {
	if !isDevice(v.Handle) {
		return d.Existing.Measure(ctx, v, target)
	}
	if !IsRaw(v) {
		return mounted.Usage(target)
	}
	device, err := os.Open(v.Handle)
	if err != nil {
		return driver.Usage{}, err
	}
	defer device.Close()
	size, err := device.Seek(0, io.SeekEnd)
	return driver.Usage{Capacity: size}, err
}

// Grow implements driver.Driver. It expands a staged file system to the size of its device.
func (Driver) Grow(ctx context.Context, v driver.Volume) error {
	if IsRaw(v) || !isDevice(v.Handle) {
		return nil
	}
	return growFileSystem(ctx, v.Handle)
}
