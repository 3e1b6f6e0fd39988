package machines

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// guestLimit replaces poll.Limit, because an emulated CPU is more than ten times slower.
const guestLimit = 10 * poll.Limit

// emulated has the kernel arguments that suit an emulated CPU. Without randomized addresses, QEMU
// translates the code of a program only once.
const emulated = "quiet mitigations=off norandmaps cryptomgr.notests init_on_alloc=0 nowatchdog " +
	"systemd.show_status=error systemd.default_timeout_start_sec=10min"

// emulators has the command and the console of each image of scripts/vm/host.
var emulators = map[string]struct{ command, console string }{
	"amd64": {"qemu-system-x86_64", "ttyS0"},
	"arm64": {"qemu-system-aarch64 -machine virt -cpu cortex-a72", "ttyAMA0"},

	"amd64-apparmor": {"qemu-system-x86_64", "ttyS0"},
	"arm64-16k":      {"qemu-system-aarch64 -machine virt -cpu cortex-a76", "ttyAMA0"},
}

// BootGuest boots Debian 13 with its own kernel under QEMU, from the image that scripts/vm/host has
// built for the architecture. The guest has neither Muster nor the repository. It runs until the test
// ends, and its journal is logged if the test fails.
func (s *Site) BootGuest(t testing.TB, name, address, arch string, kernelArgs ...string) *Shell {
	t.Helper()
	image := filepath.Join(harness.Root(), "build/vm/host-"+arch)
	if _, err := os.Stat(image + "/made"); err != nil {
		t.Fatalf("%v: run scripts/vm/host %s", err, arch)
	}
	runIn(t, s.netns, fmt.Sprintf("ip tuntap add %[1]s mode tap; ip link set %[1]s master br0 up", name))
	socket := filepath.Join(harness.ShortTempDir(t), "agent")
	kernel := fmt.Sprintf("console=%s %s panic=-1 net.ifnames=0 systemd.hostname=%s ip=%s::%s:%d::eth0:off %s",
		emulators[arch].console, emulated, name, address, gateway(address), s.bits, strings.Join(kernelArgs, " "))
	options := fmt.Sprintf(`netns exec %s %s -accel tcg -smp 1 -m 3072 -nodefaults -display none -serial stdio -no-reboot
		-kernel vmlinuz -initrd initramfs -drive file=disk.img,format=raw,if=virtio,snapshot=on -device virtio-rng-pci
		-netdev tap,id=wire,ifname=%s,script=no,downscript=no -device virtio-net-pci,netdev=wire,romfile=,mac=%s
		-chardev socket,id=agent,server=on,wait=off,path=%s
		-device virtio-serial-pci -device virtserialport,chardev=agent,name=org.qemu.guest_agent.0`,
		s.netns, emulators[arch].command, name, mac(address), socket)
	qemu := exec.Command("ip", append(strings.Fields(options), "-append", kernel)...)
	var console harness.Buffer
	qemu.Dir, qemu.Stdout, qemu.Stderr = image, &console, &console
	if err := qemu.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = qemu.Process.Kill() // It may have exited.
		_ = qemu.Wait()
		t.Logf("%s used %v of CPU time", name, (qemu.ProcessState.UserTime() + qemu.ProcessState.SystemTime()).Round(time.Second))
		if t.Failed() {
			t.Logf("console of %s:\n%s", name, console.String())
		}
	})

	agent := dialAgent(t, socket)
	t.Cleanup(func() {
		if t.Failed() {
			journal, _ := agent.run(context.Background(), "journalctl --unit='muster*' --lines=60; systemctl --failed")
			t.Logf("journal of %s:\n%s", name, journal)
		}
	})
	guest := &Shell{Name: name, Address: address, run: agent.run, limit: guestLimit}
	guest.Must(t, "systemctl start multi-user.target network-online.target")
	return guest
}

// mac derives a MAC address from an IPv4 address, as the script boot does.
func mac(address string) string {
	return append(net.HardwareAddr{2, 0}, net.ParseIP(address).To4()...).String()
}

// guestAgent is a client of qemu-guest-agent. It uses a serial port, which no firewall blocks.
// QEMU holds requests back until the guest has booted.
type guestAgent struct {
	mu      sync.Mutex
	conn    net.Conn
	decoder *json.Decoder
}

func dialAgent(t testing.TB, socket string) *guestAgent {
	t.Helper()
	var conn net.Conn
	poll.NoError(t, func() (err error) {
		conn, err = net.Dial("unix", socket)
		return err
	})
	t.Cleanup(func() { conn.Close() })
	return &guestAgent{conn: conn, decoder: json.NewDecoder(conn)}
}

func (a *guestAgent) run(ctx context.Context, script string) (string, error) {
	var process struct {
		PID int `json:"pid"`
	}
	start := map[string]any{
		"path": "/usr/bin/bash", "arg": []string{"-c", "cd; exec 2>&1\n" + script}, "capture-output": true,
		"env": []string{"HOME=/root", "PATH=/usr/sbin:/usr/bin", "LANG=C.UTF-8"},
	}
	if err := a.call("guest-exec", start, &process); err != nil {
		return "", err
	}
	for {
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case <-time.After(time.Second / 2): // The agent does not report an exit by itself.
		}
		var status struct {
			Exited           bool
			ExitCode, Signal int
			Output           []byte `json:"out-data"`
		}
		if err := a.call("guest-exec-status", process, &status); err != nil {
			return "", err
		}
		if status.ExitCode != 0 || status.Signal != 0 {
			return string(status.Output), fmt.Errorf("exit status %d, signal %d", status.ExitCode, status.Signal)
		}
		if status.Exited {
			return string(status.Output), nil
		}
	}
}

func (a *guestAgent) call(command string, arguments, result any) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.conn.SetDeadline(time.Now().Add(guestLimit)); err != nil {
		return err
	}
	if err := json.NewEncoder(a.conn).Encode(map[string]any{"execute": command, "arguments": arguments}); err != nil {
		return fmt.Errorf("send %s: %w", command, err)
	}
	response := struct {
		Return any
		Error  *struct{ Desc string }
	}{Return: result}
	if err := a.decoder.Decode(&response); err != nil {
		return fmt.Errorf("read the response to %s: %w", command, err)
	}
	if response.Error != nil {
		return fmt.Errorf("%s: %s", command, response.Error.Desc)
	}
	return nil
}
