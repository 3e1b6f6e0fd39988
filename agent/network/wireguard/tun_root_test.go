//go:build root

package wireguard

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestMissingTUNDeviceFileIsCreated(t *testing.T) {
	dev := t.TempDir()
	if err := unix.Mount("dev", dev, "tmpfs", 0, ""); err != nil { // The temporary directory may forbid devices.
		t.Fatal(err)
	}
	defer func() { _ = unix.Unmount(dev, unix.MNT_DETACH) }()
	path := filepath.Join(dev, "net", "tun")
	if err := ensureTUN(path); err != nil {
		t.Fatal(err)
	}
	device, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer device.Close()
	if _, err := unix.IoctlGetInt(int(device.Fd()), unix.TUNGETFEATURES); err != nil {
		t.Errorf("%s is not the TUN device: %v", path, err)
	}
}
