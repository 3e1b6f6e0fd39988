// Package userspace is the helper process that runs wireguard-go on a kernel without WireGuard.
package userspace

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/tun"
)

// Command is the helper's hidden subcommand. Its arguments are a TUN interface and the control socket's path.
const Command = "wireguard-go"

// MainIfRequested runs the helper and exits, if that is what the process was started for. Every binary that
// creates a WireGuard interface must call it first.
func MainIfRequested() {
	if len(os.Args) != 4 || os.Args[1] != Command {
		return
	}
	_, _ = fmt.Fprintln(os.Stderr, run(os.Args[2], os.Args[3]))
	os.Exit(1)
}

// run forwards packets until the interface is deleted. The agent configures it through the socket.
func run(name, socket string) error {
	_ = os.WriteFile("/proc/self/comm", []byte(name), 0) // Otherwise top shows "exe".
	link, err := net.InterfaceByName(name)
	if err != nil {
		return err
	}
	// Only one process can attach to the interface, and the previous helper may still be exiting.
	packets, err := tun.CreateTUN(name, link.MTU)
	for attempt := 0; errors.Is(err, unix.EBUSY) && attempt < 200; attempt++ {
		time.Sleep(10 * time.Millisecond)
		packets, err = tun.CreateTUN(name, link.MTU)
	}
	if err != nil {
		return fmt.Errorf("attach to %s: %w", name, err)
	}
	// Its log has a line for each failed packet, which nothing would rotate.
	dev := device.NewDevice(packets, fragmentingBind{conn.NewDefaultBind()}, device.NewLogger(device.LogLevelSilent, ""))
	if err := dev.Up(); err != nil {
		return err
	}
	listener, err := listen(socket)
	if err != nil {
		return err
	}
	defer listener.Close()
	failed := make(chan error, 1)
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				failed <- err
				return
			}
			go dev.IpcHandle(client)
		}
	}()
	select {
	case err := <-failed:
		return err
	case <-dev.Wait():
		return fmt.Errorf("interface %s was deleted", name)
	}
}

// listen creates a socket that only root can use, because it reveals the private key.
func listen(socket string) (net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(socket), 0o755); err != nil {
		return nil, err
	}
	if err := os.Remove(socket); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	unix.Umask(0o077)
	return net.Listen("unix", socket)
}
