package device_test

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/internal/testing/poll"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestRecordsSurviveARestart(t *testing.T) {
	dir, long := filepath.Join(t.TempDir(), "a", "b"), "../"+strings.Repeat("x", 300)
	records := must(device.OpenRecords[int](dir))
	if err := errors.Join(records.Put(long, 1), records.Put("gone", 2), records.Delete("gone"), records.Delete("never")); err != nil {
		t.Fatal(err)
	}
	_ = os.WriteFile(filepath.Join(dir, "x.json.1.tmp"), []byte("{"), 0o600)
	if all := must(device.OpenRecords[int](dir)).All(); len(all) != 1 || all[long] != 1 {
		t.Errorf("records = %v", all)
	}
	if files := must(os.ReadDir(dir)); len(files) != 1 {
		t.Errorf("files = %v, want one", files)
	}
	_ = os.WriteFile(filepath.Join(dir, "x.json"), []byte("{"), 0o600)
	if _, err := device.OpenRecords[int](dir); err == nil || !strings.Contains(err.Error(), "x.json") {
		t.Errorf("a corrupt record gives %v", err)
	}
}

func TestListen(t *testing.T) {
	dir := t.TempDir()
	path, plugin := filepath.Join(dir, "kubelet.sock"), filepath.Join(dir, "gpu.sock")
	kubelet := must(net.Listen("unix", path)).(*net.UnixListener)
	defer must(net.Listen("unix", plugin)).Close()
	if _, err := device.Listen(path); err == nil || !strings.Contains(err.Error(), "another agent") {
		t.Fatalf("a live socket gives %v", err)
	}
	must(os.Stat(plugin))
	kubelet.SetUnlinkOnClose(false)
	kubelet.Close()
	own := must(device.Listen(path))
	if files := must(os.ReadDir(dir)); len(files) != 1 || must(files[0].Info()).Mode().Perm() != 0o600 {
		t.Errorf("files = %v, want only a private kubelet.sock", files)
	}
	os.Remove(path)
	defer must(net.Listen("unix", path)).Close()
	own.Close()
	if _, err := os.Stat(path); err != nil {
		t.Errorf("Close removed a kubelet's socket: %v", err)
	}
}

func TestANewRunDirectoryIsANewBoot(t *testing.T) {
	run := t.TempDir()
	first := device.BootID("kernel", run)
	if first == "kernel" {
		t.Skip("the file system has no creation times")
	}
	poll.True(t, "another directory has another ID", func() bool { return device.BootID("kernel", must(os.MkdirTemp(run, ""))) != first })
	if now := device.BootID("kernel", run); now != first {
		t.Errorf("new files changed the ID from %s to %s", first, now)
	}
}
