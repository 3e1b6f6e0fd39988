// Package nfs implements NFS volumes. It calls mount(2) directly, so a node needs no NFS utilities.
package nfs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/mounted"
)

// The attributes of a volume.
const (
	server = "server"
	share  = "share"
)

// Volume describes an NFS export.
func Volume(host, path string, readOnly bool) driver.Volume {
	if address, err := netip.ParseAddr(host); err == nil && address.Is6() {
		host = "[" + host + "]" // Otherwise the kernel takes the first colon as the end of the host.
	}
	return driver.Volume{Handle: host + ":" + path, Attributes: map[string]string{server: host, share: path}, ReadOnly: readOnly}
}

// Driver mounts a volume separately for each pod; the kernel shares the connection.
type Driver struct{}

// Stage implements driver.Driver.
func (Driver) Stage(context.Context, driver.Volume, string) error { return nil }

// Publish implements driver.Driver.
func (d Driver) Publish(ctx context.Context, v driver.Volume, _, target string) error {
	flags, options := split(v.Options)
	if v.ReadOnly {
		flags |= unix.MS_RDONLY
	}
	existing, err := mounted.At(target)
	if err != nil {
		return err
	}
	if existing != nil {
		return restrict(target, flags)
	}
	addresses, err := net.DefaultResolver.LookupHost(ctx, strings.Trim(v.Attributes[server], "[]"))
	if err != nil {
		return fmt.Errorf("resolve NFS server: %w", err)
	}
	if err := os.Mkdir(target, 0o750); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	options = append(options, "addr="+addresses[0])
	err = negotiate(options, hasRPCBind(), func(options []string) error {
		return mount(ctx, v.Handle, target, flags&^unix.MS_RDONLY, strings.Join(options, ","))
	})
	if err == nil {
		err = restrict(target, flags)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("mount %s with options %q: %w%s", v.Handle, strings.Join(v.Options, ","), err, advice(err)), d.Unpublish(ctx, v, target))
	}
	return nil
}

// restrict makes only this mount read-only, since other pods may write to the same share.
func restrict(target string, flags uintptr) error {
	if flags&unix.MS_RDONLY == 0 {
		return nil
	}
	return unix.Mount("", target, "", unix.MS_REMOUNT|unix.MS_BIND|flags, "")
}

func advice(err error) string {
	switch {
	case errors.Is(err, unix.ENODEV):
		return " (the node's kernel has no NFS client)"
	case errors.Is(err, unix.EACCES), errors.Is(err, unix.EPERM):
		return " (does the server export the directory to this node?)"
	case errors.Is(err, unix.EPROTONOSUPPORT):
		return " (the server does not support this NFS version)"
	case errors.Is(err, unix.ECONNREFUSED):
		return " (is the server running? NFSv3 also needs rpcbind on the node, or the mount option nolock)"
	}
	return ""
}

// flagOf has the options that the kernel takes as flags.
var flagOf = map[string]uintptr{
	"ro": unix.MS_RDONLY, "noexec": unix.MS_NOEXEC, "nosuid": unix.MS_NOSUID, "nodev": unix.MS_NODEV, "sync": unix.MS_SYNCHRONOUS,
	"noatime": unix.MS_NOATIME, "nodiratime": unix.MS_NODIRATIME, "relatime": unix.MS_RELATIME, "strictatime": unix.MS_STRICTATIME,
	"rw": 0, "async": 0, "exec": 0, "suid": 0, "dev": 0, "atime": 0, "defaults": 0,
}

func split(options []string) (flags uintptr, rest []string) {
	for _, option := range options {
		if flag, ok := flagOf[option]; ok {
			flags |= flag
		} else {
			rest = append(rest, option)
		}
	}
	return flags, rest
}

// mount can be cancelled, so that an unresponsive server does not block pod termination. The kernel keeps
// trying, and a late mount is unmounted again.
func mount(ctx context.Context, source, target string, flags uintptr, options string) error {
	done := make(chan error, 1)
	go func() { done <- unix.Mount(source, target, "nfs", flags, options) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		go func() {
			if <-done == nil {
				_ = unix.Unmount(target, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
			}
		}()
		return ctx.Err()
	}
}

// Unpublish implements driver.Driver. It does not contact the server, which may be gone.
func (Driver) Unpublish(_ context.Context, _ driver.Volume, target string) error {
	for {
		err := unix.Unmount(target, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
		if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) {
			break
		}
		if err != nil {
			return fmt.Errorf("unmount %s: %w", target, err)
		}
	}
	if err := os.Remove(target); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// Unstage implements driver.Driver.
func (Driver) Unstage(context.Context, driver.Volume, string) error { return nil }

// Measure implements driver.Driver. It reports the usage of the server's whole file system.
func (Driver) Measure(_ context.Context, _ driver.Volume, target string) (driver.Usage, error) {
	return mounted.Usage(target)
}

// Grow implements driver.Driver. The size is managed on the server.
func (Driver) Grow(context.Context, driver.Volume) error { return nil }
