package wireguard

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// The TUN device's file, and its fixed numbers.
const (
	tunPath            = "/dev/net/tun"
	tunMajor, tunMinor = 10, 200
)

// ensureTUN returns an error unless the TUN device can be opened at a path. A machine without udev, such as a system
// container, often lacks only the device file, so ensureTUN creates that.
func ensureTUN(path string) error {
	device, err := os.OpenFile(path, os.O_RDWR, 0)
	if err == nil {
		return device.Close()
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if os.MkdirAll(filepath.Dir(path), 0o755) != nil {
		return err
	}
	if unix.Mknod(path, unix.S_IFCHR|0o600, int(unix.Mkdev(tunMajor, tunMinor))) != nil {
		return err
	}
	return ensureTUN(path)
}
