//go:build root

package localdisk_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/driver/conformance"
	"github.com/musterhq/muster/agent/volume/localdisk"
)

// shell runs a script with path as $0.
func shell(t *testing.T, script, path string) string {
	t.Helper()
	out, err := exec.Command("bash", "-ec", script, path).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

// blankDisk returns a volume on a new loop device.
func blankDisk(t *testing.T, size, fsType string) driver.Volume {
	t.Helper()
	device := shell(t, "truncate -s "+size+" $0; losetup --find --show $0", filepath.Join(t.TempDir(), "disk"))
	t.Cleanup(func() { shell(t, "losetup --detach $0", device) })
	return localdisk.Volume(&corev1.LocalVolumeSource{Path: device, FSType: &fsType}, false)
}

// mount stages and publishes a volume until the test ends.
func mount(t *testing.T, v driver.Volume, staging string) (target string, err error) {
	t.Helper()
	var d localdisk.Driver
	target = filepath.Join(t.TempDir(), "target")
	t.Cleanup(func() {
		must(t, d.Unpublish(t.Context(), v, target))
		must(t, d.Unstage(t.Context(), v, staging))
	})
	if err := d.Stage(t.Context(), v, staging); err != nil {
		return target, err
	}
	return target, d.Publish(t.Context(), v, staging, target)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestConformance(t *testing.T) {
	conformance.Run(t, func(t *testing.T) conformance.Harness {
		return conformance.Harness{Driver: localdisk.Driver{}, Volume: blankDisk(t, "16M", ""), Missing: driver.Volume{Handle: os.DevNull}}
	})
}

func TestRejectedDevicesAreUnchanged(t *testing.T) {
	for name, c := range map[string]struct {
		script, fsType, want string
		readOnly             bool
	}{
		"partitions":       {script: `printf '\x55\xaa' | dd of=$0 bs=1 seek=510`, want: "partition table"},
		"swap":             {script: "mkswap $0", fsType: "ext4", want: "mount -t ext4"},
		"read-only":        {readOnly: true, want: "is not formatted"},
		"unknown type":     {fsType: "ext9", want: "mkfs.ext9 is missing"},
		"path as the type": {fsType: "a/b", want: "not a file system type"},
	} {
		t.Run(name, func(t *testing.T) {
			v := blankDisk(t, "4M", c.fsType)
			v.ReadOnly = c.readOnly
			shell(t, c.script, v.Handle)
			before := shell(t, "cksum $0", v.Handle)
			_, err := mount(t, v, t.TempDir()+"/staging")
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
			if shell(t, "cksum $0", v.Handle) != before {
				t.Error("the device has changed")
			}
		})
	}
}

func TestWriterAfterReader(t *testing.T) {
	v, staging := blankDisk(t, "16M", ""), t.TempDir()+"/staging"
	shell(t, "mkfs.ext4 $0", v.Handle)
	v.Options = []string{"noexec,commit=7"}
	v.ReadOnly = true
	reader, err := mount(t, v, staging)
	must(t, err)
	v.ReadOnly = false
	writer, err := mount(t, v, staging)
	must(t, err)
	shell(t, "touch $0/file; findmnt --target $0/file --options noexec,commit=7", writer)
	shell(t, "test -e $0/file; ! touch $0/file", reader)
}

func TestExistingFileSystemIsDetectedAndGrows(t *testing.T) {
	var d localdisk.Driver
	v := blankDisk(t, "300M", "")
	shell(t, "mkfs.xfs $0", v.Handle)
	target, err := mount(t, v, t.TempDir()+"/staging")
	must(t, err)
	shell(t, "truncate -s 600M $(losetup --noheadings --output BACK-FILE $0); losetup --set-capacity $0", v.Handle)
	must(t, d.Grow(t.Context(), v))
	used, err := d.Measure(t.Context(), v, target)
	if err != nil || used.Capacity < 500<<20 {
		t.Errorf("measured %+v, %v", used, err)
	}
}

func TestRawDevice(t *testing.T) {
	v := localdisk.Volume(&corev1.LocalVolumeSource{Path: blankDisk(t, "4M", "").Handle}, true)
	target, err := mount(t, v, t.TempDir()+"/staging")
	must(t, err)
	shell(t, "test -b $0; cmp --bytes 4M $0 /dev/zero", target)
	used, err := localdisk.Driver{}.Measure(t.Context(), v, target)
	if err != nil || used.Capacity != 4<<20 {
		t.Errorf("measured %+v, %v", used, err)
	}
	v.Handle = t.TempDir()
	if _, err := mount(t, v, t.TempDir()+"/staging"); err == nil {
		t.Error("a directory was accepted as a block device")
	}
}
