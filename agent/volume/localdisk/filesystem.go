package localdisk

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/mounted"
)

const (
	defaultFSType = "ext4"
	// blkidFoundNothing and fsckLeftErrors are exit codes.
	blkidFoundNothing = 2
	fsckLeftErrors    = 4
	// signatureBytes covers the superblocks of the common file systems.
	signatureBytes = 128 << 10
)

// mountDevice mounts the file system of a device, and first creates one on a blank device.
func mountDevice(ctx context.Context, v driver.Volume, staging string) error {
	options := strings.Split(strings.Join(append([]string{"defaults"}, v.Options...), ","), ",")
	if v.ReadOnly {
		options = append(options, "ro")
	}
	writable := !slices.Contains(options, "ro")
	mount, err := mounted.At(staging)
	if err != nil {
		return err
	}
	if mount != nil {
		if writable && strings.HasPrefix(mount.Options, "ro") { // The volume's first pod only reads.
			_, err = run(ctx, "mount", "-o", "remount,rw", staging)
		}
		return err
	}
	fsType, err := prepare(ctx, v.Handle, v.Attributes[fsTypeAttribute], writable)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(staging, 0o750); err != nil {
		return err
	}
	_, err = run(ctx, "mount", "-t", fsType, "-o", strings.Join(options, ","), "--source", v.Handle, "--target", staging)
	return err
}

// prepare formats or checks a device, and returns the file system type to mount. wanted may be empty.
func prepare(ctx context.Context, device, wanted string, writable bool) (string, error) {
	found, err := probe(ctx, device)
	if err != nil {
		return "", err
	}
	fsType := cmp.Or(wanted, found, defaultFSType)
	ctx = context.WithoutCancel(ctx) // Killing mkfs or fsck could leave a damaged file system.
	switch {
	case found == "" && !writable:
		return "", fmt.Errorf("device %s has no file system, and a read-only volume is not formatted", device)
	case found == "":
		return fsType, format(ctx, device, fsType)
	case writable:
		// As in kubelet, only damage prevents the mount. fsck also fails for a device that is mounted elsewhere.
		_, err := run(ctx, "fsck", "-a", device)
		if exitCode(err) == fsckLeftErrors {
			return "", fmt.Errorf("the file system is damaged; run `fsck %s` on the node: %w", device, err)
		}
	}
	return fsType, nil
}

// probe returns the type of a device's content, or "" if the device is blank.
func probe(ctx context.Context, device string) (string, error) {
	out, err := run(ctx, "blkid", "-p", "-s", "TYPE", "-s", "PTTYPE", "-o", "export", device)
	if exitCode(err) == blkidFoundNothing {
		return "", checkIdle(device)
	}
	if err != nil {
		return "", err
	}
	for line := range strings.FieldsSeq(out) {
		found, ok := strings.CutPrefix(line, "TYPE=")
		if ok {
			return found, nil
		}
	}
	if strings.Contains(out, "PTTYPE=") {
		return "", fmt.Errorf("device %s has a partition table; use one of its partitions as the volume's path", device)
	}
	return "", checkIdle(device) // blkid succeeds for a blank partition.
}

// checkIdle returns an error if a device is in use or unreadable. blkid reports an unreadable device as blank.
func checkIdle(device string) error {
	file, err := os.OpenFile(device, os.O_RDONLY|os.O_EXCL, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := io.CopyN(io.Discard, file, signatureBytes); err != nil {
		return fmt.Errorf("read device %s: %w", device, err)
	}
	return nil
}

func format(ctx context.Context, device, fsType string) error {
	if strings.Contains(fsType, "/") {
		return fmt.Errorf("fsType %q is not a file system type, such as ext4 or xfs", fsType)
	}
	args := []string{device}
	if strings.HasPrefix(fsType, "ext") {
		args = []string{"-m0", device} // Reserve no blocks for root.
	}
	_, err := run(ctx, "mkfs."+fsType, args...)
	return err
}

// growFileSystem expands a mounted file system.
func growFileSystem(ctx context.Context, device string) error {
	out, err := run(ctx, "findmnt", "--first-only", "--noheadings", "--options", "rw", "--output", "FSTYPE,TARGET", "--source", device)
	if err != nil {
		return fmt.Errorf("find a writable mount of %s: %w", device, err)
	}
	fsType, dir, _ := strings.Cut(out, " ")
	dir = strings.TrimSpace(dir)
	switch fsType {
	case "ext3", "ext4":
		_, err = run(ctx, "resize2fs", device)
	case "xfs":
		_, err = run(ctx, "xfs_growfs", "-d", dir)
	case "btrfs":
		_, err = run(ctx, "btrfs", "filesystem", "resize", "max", dir)
	default:
		err = fmt.Errorf("device %s has the file system %s, and only ext3, ext4, xfs and btrfs can be expanded", device, fsType)
	}
	return err
}

// run runs one of the node's programs, and returns its output.
func run(ctx context.Context, program string, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, program, args...).CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		return "", fmt.Errorf("%s is missing; install it on the node", program)
	}
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %.500s", program, strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return string(out), nil
}

// exitCode returns the exit code in an error of run, or 0.
func exitCode(err error) int {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return 0
	}
	return exit.ExitCode()
}
